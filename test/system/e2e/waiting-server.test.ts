/** What a server reports while a running cluster does not have it as a member. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { freePorts } from "../../support/free-ports.ts";
import { withCluster } from "../../support/real-cluster.ts";

const EXIT_DISAGREEMENT = 4;
const RESTORE_ADVICE = /an existing cluster still runs at .*stop all servers of that cluster/;

test("a restoring server advises stopping the old cluster, and its metrics show that it is no member", () =>
  withCluster({}, async (cluster) => {
    const backup = join(cluster.directory, "backup");
    await cluster.client().put("key", "value");
    assert.is((await cluster.kvClient("snapshot", "save", backup)).code, 0);
    const server = await cluster.follower();
    const [httpPort] = await freePorts(1);
    const metrics = async (): Promise<string> => (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
    await server.kill("SIGTERM");
    const member = cluster.variant(server, { flags: [...server.flags, `--http=${httpPort}`] });
    member.start();
    await member.line(/following server/);
    assert.match(await metrics(), "\nsundial_is_member 1\n");
    await member.kill("SIGTERM");
    rmSync(server.dataDir, { recursive: true });

    const flags = [...member.flags, `--restore=${backup}`];
    const numbered = cluster.variant(server, { flags });
    numbered.start();
    const { code, stderr } = await numbered.ended();
    assert.is(code, EXIT_DISAGREEMENT);
    assert.match(stderr, RESTORE_ADVICE);
    assert.not.match(stderr, "member add");
    rmSync(server.dataDir, { recursive: true });

    const peers = cluster.servers.map(({ address }) => address).join();
    const automatic = cluster.variant(server, { flags: [...flags, "--id=auto", `--peers=${peers}`] });
    automatic.start();
    await automatic.line(new RegExp(`waiting to form the restored cluster: .*${RESTORE_ADVICE.source}`));
    assert.match(await metrics(), "\nsundial_is_member 0\n");
    await automatic.kill("SIGTERM");
    assert.not.match((await automatic.ended()).stderr, /member add|be added/);
  }));

test.run();
