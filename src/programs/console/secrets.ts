/**
 * Guesses whether a value is a secret. It checks every text that a view can make of the value, and
 * prefers hiding too much. No pattern backtracks without a bound, since any client writes values.
 */
import { isUtf8 } from "node:buffer";
import { plain, prettyKubernetes, prettyProtobuf } from "#key-view";

const KEY_KINDS =
  "private|api|access|account|client|app|signing|encryption|master|license|shared|ssh|tls";
const WORD =
  "(?:secret|passw(?:or)?d|passphrase|passcode|pwd|requirepass|masterauth|token(?!iz)|credential|" +
  "(?:(?<![a-z])(?:pass|psk|creds)|(?:db|root|admin|bind|store)_?p(?:ass|w))(?![a-z])|" +
  `(?:${KEY_KINDS})[-_.]?key)`;
/** A name that contains such a word, from that word on. */
const NAME = `${WORD}[\\w.-]{0,40}`;
/** A rule of a Redis ACL that is not a password. */
const REDIS_RULE = "(?:on|off|(?:reset|all|sanitize-)\\w{0,9}|[~%&+-]\\S{1,99})";

const SECRET_KEY = new RegExp(`${WORD}|\\.key$|id_(?:rsa|ecdsa|ed25519)$`, "i");
const SECRET_TEXT = new RegExp(
  [
    // A field of JSON, YAML, INI, XML, an environment or a connection string.
    `(?:${NAME}|(?<![a-z])auth(?:orization)?)["'\\]]{0,2}\\s*[:=>]`,
    `<[\\w:.-]{0,40}${NAME}\\s`,
    // A name with its value in another field, as in a pod's variables or in unknown protobuf.
    `(?:name|key|\\d)["']?\\s{0,9}[:=>]\\s{0,9}["']?[\\w.-]{0,60}${WORD}s?(?![a-z\\d.-])`,
    `${NAME}["']?[\\s,]*["']?value`,
    // A command-line flag, or a directive as in redis.conf and .netrc.
    `--[\\w-]{0,40}${NAME}["',\\s]`,
    `${WORD}[ \\t]+(?:["']|\\S{1,200}[ \\t;]{0,9}(?:#|\\r?$))`,
    "\\blogin \\S{1,99} password ",
    `kind["']?\\s{0,9}:\\s{0,9}["']?Secret`,
    "PRIVATE KEY(?: BLOCK)?-----|AGE-SECRET-KEY-|PuTTY-User-Key-File",
    // A password in a URL, or in a data source name of Go.
    '://[^\\s/:"]{0,99}:(?!\\d{1,5}[/"])[^\\s@]{1,199}@|:[^\\s:@]{1,99}@(?:tcp|unix)\\(',
    // The private part of a JSON Web Key.
    '"[dk]"\\s{0,9}:\\s{0,9}"[\\w-]{22}',
    "\\bBearer [\\w.~+/-]{16}",
    // The gossip key of Consul or Nomad.
    `encrypt["'\\s:=]{1,40}[a-z\\d+/]{22,43}=`,
    // A password in a Redis ACL.
    `\\b(?:set)?user \\S{1,99}(?:(?: ${REDIS_RULE}){1,30} >\\S| >\\S{1,199} ${REDIS_RULE}(?!\\S))`,
    "\\bsetuser \\S{1,99} >\\S",
    // A shared access signature of Azure.
    "\\bsig=[\\w%+/]{43}",
  ].join("|"),
  "im",
);
/** Tokens and password hashes that are known by their form. */
const SECRET_FORM = new RegExp(
  [
    "(?<![\\w-])eyJ[\\w-]{8,999}\\.eyJ",
    "\\b(?:gh[pousr]_|github_pat_|glpat-|xox[abps]-|[sr]k_live_|sk-(?:proj|ant)-|hvs\\.|AKIA|AIza)[\\w-]{16}",
    "\\$(?:2[aby]|argon2id?|apr1|6)\\$",
    "hooks\\.slack\\.com/services/",
    // A key of Ceph.
    "\\bAQ[A-D][A-Za-z\\d+/]{35}==",
  ].join("|"),
);
/** Fields of Kubernetes that only refer to a secret. Nearly every pod has one. */
const REFERENCE =
  /\b(?:(?:automountS|s)erviceAccountToken|imagePullSecrets|secret(?:Name|Ref|KeyRef))\b/g;
const BASE64 = /[A-Za-z0-9+/]{16,}/g;

export function isSecret(key: Buffer, value: Buffer): boolean {
  if (SECRET_KEY.test(withWordBreaks(key.toString("latin1")))) return true;
  // The hex dump shows the raw bytes as letters. UTF-16 is readable there despite its zeros.
  const raw = value.toString("latin1").replaceAll("\0", "");
  const decoded = prettyKubernetes(value, plain) ?? prettyProtobuf(value, plain) ?? "";
  return [raw, decoded].map(unescaped).some((text) => hasSecret(text) || hasEncodedSecret(text));
}

function hasSecret(text: string): boolean {
  const fields = text.replace(REFERENCE, "");
  return SECRET_FORM.test(text) || SECRET_TEXT.test(fields) || /[a-z]Pass["']?\s*[:=]/.test(text);
}

/** Whether the text has a secret in base64, as a kubeconfig does. */
function hasEncodedSecret(text: string): boolean {
  return text.matchAll(BASE64).some(([run]) => {
    const bytes = Buffer.from(run, "base64");
    // Binary data, such as a certificate, would match the short patterns by chance.
    return isUtf8(bytes) ? hasSecret(unescaped(bytes.toString())) : bytes.includes("PRIVATE KEY");
  });
}

function withWordBreaks(name: string): string {
  return name.replace(/(?<=[a-z])(?=Pass$)/, "_");
}

/** Removes the escapes of strings, however deeply they are nested in each other. */
function unescaped(text: string): string {
  return text
    .replace(/\\+(u[0-9a-f]{4}|[nrt]|)/gi, (_, code: string) => {
      if (code.length > 1) return String.fromCharCode(Number.parseInt(code.slice(1), 16));
      return code === "t" ? "\t" : /[nr]/.test(code) ? "\n" : code;
    })
    .replaceAll("&quot;", '"');
}
