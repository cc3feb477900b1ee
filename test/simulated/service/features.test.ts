import assert from "node:assert/strict";
import { test } from "node:test";
import { Service } from "./harness.ts";

test("features: a member stops, also after a restart, if the cluster uses a feature that it lacks", async () => {
  const service = await Service.open();
  const { member } = service;
  const attributes = { name: member.name, clientUrls: ["http://localhost:2379"] };
  const features = '{"inUse":["v2","future"]}';
  const operation = {
    kind: "memberAttributesSet",
    memberId: member.id,
    attributes,
    features,
  } as const;
  await service.until(
    new Promise((settle) => member.propose(operation, { done: settle, refused: settle })),
  );
  assert.equal(service.fatal.length, 1);
  await service.restart();
  assert.equal(service.fatal.length, 2);
  for (const error of service.fatal)
    assert.match(error.message, /lacks \(future\); upgrade this member/);
  assert.equal(await service.member.published, false);
});
