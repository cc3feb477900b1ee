// Which rows exist, and the servers that they need.

package main

// A scene is a list of rows that share their data. It runs on a new etcd, and then on a new Holdfast.
type scene struct {
	run      func(*run)
	rows     string
	flags    string // of both servers
	ourFlags string // of Holdfast alone
	members  int    // 1 if not set
}

var scenes = []scene{
	{run: transactions, rows: "put get put-prev txn-small txn-128-puts txn-128-gets txn-128-compares txn-nested txn-range-compare put-stuck-watcher delete-one"},
	{run: manyKeys, rows: "load count page-of-one keys-only range-all range-stream range-in-txn sort-key-desc sort-mod sort-value sort-all filter-mod range-old json-range hashkv hash " +
		"snapshot-save snapshot-status snapshot-restore defrag delete-prefix-prev delete-prefix-watched delete-prefix range-deleted"},
	{run: commands, rows: "ctl-get-one ctl-get-simple ctl-get-keys ctl-get-hex ctl-get-json ctl-get-fields ctl-get-protobuf ctl-watch ctl-watch-json ctl-mirror ctl-mirror-updates ctl-del-prev"},
	{run: history, rows: "get-old catch-up catch-up-prev catch-up-rare catch-up-many resume-keys resume-prefixes resume-same-key catch-up-json restart-kill restart-term compact compact-often"},
	{run: watches, rows: "same-key-create same-key-events same-key-cancel distinct-create distinct-events distinct-progress distinct-cancel prefixes-create prefixes-events prefixes-cancel " +
		"streams-create streams-events watch-prev watch-churn"},
	{run: leases, rows: "lease-grant lease-attach lease-renew lease-renew-once lease-ttl lease-list lease-restart lease-revoke lease-expire big-lease-keys big-lease-revoke"},
	{run: locks, rows: "lock-free lock-waiters mutex-waiters campaign-waiters observe"},
	{run: access, rows: "login login-wrong token-get token-put perms-grant perms-get perms-put perms-watch perms-role-get users-add users-change-watched"},
	{run: jwt, flags: "--auth-token jwt,sign-method=RS256,priv-key=rsa.key,pub-key=rsa.pub,ttl=1h --bcrypt-cost 4",
		rows: "jwt-login jwt-get jwt-put jwt-many-tokens"},
	{run: handshakes, flags: "--cert-file tls.crt --key-file tls.key --trusted-ca-file tls.crt --client-cert-auth",
		rows: "tls-connect tls-connect-grpc tls-idle"},
	{run: gateway, rows: "json-put json-get json-txn json-put-large json-get-large json-connect json-watch json-watchers metrics metrics-gzip health readyz status member-list"},
	{run: v2, flags: "--enable-v2",
		rows: "v2-set v2-get v2-list v2-queue v2-wait v2-expire v2-delete-dir v2-password"},
	{run: follower, members: 3, rows: "follower-txn follower-grant follower-renew follower-ttl follower-lock follower-catch-up"},
	{run: smallCommands, rows: "ctl-put-stdin ctl-txn ctl-lease-list ctl-lease-keys"},
	{run: storeCommands, rows: "ctl-snapshot-save utl-hashkv utl-defrag ctl-undo disaster-restore"},
	{run: compactionForSpace, ourFlags: "--auto-compaction-mode space --auto-compaction-retention 100ms --quota-backend-bytes 134217728", rows: "compact-for-space"},
	{run: library, rows: "library-put library-get library-txn library-range library-pages library-watch library-lock"},
	{run: console, rows: "console-list console-search console-usage console-leases console-changes console-undo"},
}
