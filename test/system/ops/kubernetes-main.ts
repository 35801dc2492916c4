/**
 * npm run system -- kubernetes: holds ops/kubernetes.yaml and ops/kubernetes-update.sh against a real API server and controller
 * manager. It needs etcd, kube-apiserver, kube-controller-manager and kubectl on the PATH (conda-forge has
 * kubernetes-server and kubernetes-client). There is no kubelet: this program says which pods are ready.
 */
import { generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { ROOT, type RunningProgram, run, start } from "../../support/child-programs.ts";
import { EtcdServer } from "../../support/etcd-server.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { isolateEnvironment } from "../../support/user-settings.ts";

isolateEnvironment();

const directory = scratchDirectory();
const [etcdPort, peerPort, apiPort] = await freePorts(3);
const [key, tokens, config] = ["key", "tokens", "config"].map((name) => join(directory, name)) as [
  string,
  string,
  string,
];
const env = { PATH: process.env["PATH"]!, HOME: directory, KUBECONFIG: config };
const programs: RunningProgram[] = [];

function begin(line: string): RunningProgram {
  programs.push(start(line.trim().split(/\s+/), { env }));
  return programs.at(-1)!;
}

async function kubectl(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(["kubectl", ...args], { env });
  assert.equal([code, stderr], [0, ""]);
  return stdout;
}

interface Pod {
  metadata: { name: string; uid: string };
  spec: { containers: { image: string }[] };
  status: { conditions?: { type: string; status: string }[] };
}

const pods = async (): Promise<Pod[]> => JSON.parse(await kubectl("get", "pods", "--output=json")).items;
const isReady = ({ status }: Pod): boolean =>
  status.conditions?.some((one) => one.type === "Ready" && one.status === "True") === true;
const isNew = ({ spec }: Pod): boolean => spec.containers[0]!.image === "sundial:next";

function setReady(name: string, status: "True" | "False"): Promise<string> {
  const patch = { status: { phase: "Running", conditions: [{ type: "Ready", status }] } };
  return kubectl("patch", "pod", name, "--subresource=status", `--patch=${JSON.stringify(patch)}`);
}

async function startControlPlane(): Promise<void> {
  writeFileSync(
    key,
    generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ type: "pkcs1", format: "pem" }),
  );
  writeFileSync(tokens, "secret,admin,1,system:masters\n");
  const cluster = { server: `https://127.0.0.1:${apiPort}`, "insecure-skip-tls-verify": true };
  const contexts = [{ name: "it", context: { cluster: "it", user: "it" } }];
  const users = [{ name: "it", user: { token: "secret" } }];
  writeFileSync(
    config,
    JSON.stringify({
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: "it", cluster }],
      users,
      contexts,
      "current-context": "it",
    }),
  );
  const etcd = new EtcdServer({
    url: `http://127.0.0.1:${etcdPort}`,
    peerUrl: `http://127.0.0.1:${peerPort}`,
    dataDir: join(directory, "etcd"),
  });
  etcd.start();
  programs.push(etcd.program);
  begin(`kube-apiserver --etcd-servers=${etcd.url} --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --secure-port=${apiPort}
    --endpoint-reconciler-type=none --cert-dir=${directory}/certs --token-auth-file=${tokens} --service-cluster-ip-range=10.0.0.0/24
    --service-account-issuer=it --service-account-key-file=${key} --service-account-signing-key-file=${key}`);
  await eventually(
    "the API server",
    async () => (await run(["kubectl", "get", "namespace", "default"], { env })).code === 0 || undefined,
    120_000,
  );
  begin(
    `kube-controller-manager --kubeconfig=${config} --secure-port=0 --leader-elect=false --controllers=statefulset,disruption,serviceaccount`,
  );
}

try {
  await startControlPlane();
  await kubectl(
    "label",
    "namespace",
    "default",
    ...["enforce", "warn"].map((mode) => `pod-security.kubernetes.io/${mode}=restricted`),
  );
  await kubectl("apply", "--validate=strict", `--filename=${join(ROOT, "ops/kubernetes.yaml")}`);
  await kubectl("apply", "--validate=strict", `--filename=${join(ROOT, "ops/kubernetes-backup.yaml")}`);
  await eventually("three pods", async () => (await pods()).length === 3 || undefined, 120_000);
  console.log('ok: the manifests pass strict validation, and their pods the level "restricted"');

  for (const pod of ["sundial-0", "sundial-2"]) await setReady(pod, "True");
  await setReady("sundial-1", "False");
  await kubectl("set", "image", "statefulset/sundial", "server=sundial:next");
  const update = begin(join(ROOT, "ops/kubernetes-update.sh"));
  const order: string[] = [];
  while (order.length < 3) {
    const refusals = () => update.stderr().split("disruption budget").length;
    const next = await eventually("a pod is replaced", async () =>
      (await pods()).find((pod) => isNew(pod) && !isReady(pod)),
    );
    const before = refusals();
    if (order.length < 2)
      await eventually("the next eviction is refused", () => refusals() > before || undefined);
    assert.is((await pods()).filter(isReady).length, 2, `while ${next.metadata.name} is not ready`);
    order.push(next.metadata.name);
    await setReady(next.metadata.name, "True");
  }
  assert.is((await update.ended).code, 0);
  assert.equal(order, ["sundial-1", "sundial-0", "sundial-2"]);
  console.log(
    "ok: an update replaces the pod that is down first, then one at a time, and two are always ready",
  );
} finally {
  for (const program of programs) program.process.kill("SIGKILL");
}
