/**
 * The results of `npm run package`, in a minimal Debian. This check needs root and debootstrap. To save time, set
 * SUNDIAL_DEBIAN to a system that was made with the debootstrap arguments below. The check works on a copy of it.
 */
import { cpSync, existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MANIFEST, ROOT } from "../../../tools/manifest.ts";
import { outputOf } from "../../support/installed-package.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const RELEASE = join(ROOT, "release");
assert.ok(existsSync(RELEASE), "run npm run package first");

const system = join(scratchDirectory(), "debian");
const prepared = process.env["SUNDIAL_DEBIAN"];
const DEBOOTSTRAP = ["debootstrap", "--variant=minbase", "--include=systemd,libatomic1", "bookworm", system];
await outputOf(
  prepared === undefined ? ["unshare", "--mount", ...DEBOOTSTRAP] : ["cp", "-a", prepared, system],
);
cpSync(RELEASE, join(system, "release"), { recursive: true });
cpSync(join(import.meta.dirname, "three-servers.sh"), join(system, "three-servers.sh"));

/** Runs a script in the system, with only a loopback network. All of its processes end with it. */
async function inDebian(script: string): Promise<string> {
  const isolate = ["unshare", "--net", "--pid", "--kill-child", `--mount-proc=${system}/proc`];
  const loopback = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh"];
  const shell = ["env", "-i", "PATH=/usr/sbin:/usr/bin", "HOME=/root", "bash", "-euxo", "pipefail", "-c"];
  return (await outputOf([...isolate, ...loopback, "chroot", system, ...shell, script])).trim();
}

/** Runs a script while the unit's command is running as the unit's user. The check stands in for systemd. */
function withService(script: string): Promise<string> {
  return inDebian(`
    setting() { sed -n "s/^$1=//p" "\${2:-/usr/lib/systemd/system/sundial.service}"; }
    export FLAGS=$(setting FLAGS "$(setting EnvironmentFile)") STATE_DIRECTORY=/var/lib/$(setting StateDirectory)
    setpriv --reuid="$(setting User)" --regid="$(setting User)" --init-groups sh -c "exec $(setting ExecStart)" &
    kv_client --server=localhost:9001 --timeout=120s count >&2
    ${script}
    kill $! && wait $!`);
}

const USE_PROGRAMS = `
  cd "$(mktemp -d)"
  for program in ${Object.keys(MANIFEST.bin).join(" ")}; do $program --help >/dev/null; done
  kv_client cert ca >&2
  bash /three-servers.sh 9001 9002 9003`;
const ARCHIVE = readdirSync(RELEASE).find((name) => name.startsWith(`sundial-kv-${MANIFEST.version}-`))!;
const DEB = `/release/sundial-kv_${MANIFEST.version}_*.deb`;
const GET = "kv_client --server=localhost:9001 get kept";

test.before(async () => {
  await inDebian("echo 127.0.0.1 localhost >/etc/hosts");
  assert.is(await inDebian("command -v node nodejs cc gcc python3 || true"), "");
});

test("the checksums match, and the archive is smaller than 40 MB", async () => {
  assert.match(await inDebian("cd /release && sha256sum --check SHA256SUMS"), /\.tar\.xz: OK\n.*\.deb: OK$/);
  assert.ok(statSync(join(RELEASE, ARCHIVE)).size < 40e6);
});

test("the archive works from a path with a space, through symbolic links", async () => {
  // A minimal Debian has no xz program.
  await outputOf(["tar", "-xf", join(RELEASE, ARCHIVE), "-C", join(system, "opt")]);
  await inDebian("mv /opt/sundial-kv-* '/opt/my tools' && ln -s '/opt/my tools'/bin/* /usr/local/bin/");
  assert.is(await inDebian(`PATH=/usr/local/bin:$PATH ${USE_PROGRAMS}`), "Hello World");
});

test("the .deb installs the programs and a valid unit, which it does not enable", async () => {
  await inDebian(`dpkg --install ${DEB} && systemd-analyze verify sundial.service`);
  assert.is(await inDebian("dpkg --verify sundial-kv"), "");
  assert.is(await inDebian("systemctl is-enabled sundial || true"), "disabled");
  assert.is(await inDebian(USE_PROGRAMS), "Hello World");
});

for (const share of ["'/opt/my tools/share'", "/usr/share"]) {
  test(`${share} has the man pages, completions and licences`, async () => {
    assert.match(
      await inDebian(`zcat ${share}/man/man1/kv_{client,server}.1.gz`),
      /KV_CLIENT 1.*KV_SERVER 1/s,
    );
    await inDebian(`cd ${share}
      source bash-completion/completions/kv_client
      complete -p kv_client
      ls zsh/vendor-completions/_kv_client fish/vendor_completions.d/kv_client.fish doc/sundial-kv/manual/reference/api.md`);
    const licences = await inDebian(`cat ${share}/doc/sundial-kv/copyright`);
    for (const name of ["Node.js", "OpenSSL", "OpenLDAP Public License", "LZ4", "commander", "uplot"])
      assert.ok(licences.includes(name), name);
  });
}

test("the service works with the default configuration, and serves its pages when configured to", async () => {
  await withService("kv_client --server=localhost:9001 put kept safe");
  await inDebian("sed -i '/^FLAGS=/s/$/ --http=9101 --http-data/' /etc/sundial/server.env");
  const responses = await withService(`for path in / /metrics /v1/keys/kept; do
    exec 3<>/dev/tcp/127.0.0.1/9101
    printf 'GET %s HTTP/1.0\\r\\nHost: localhost\\r\\n\\r\\n' $path >&3
    head -n 1 <&3
  done`);
  assert.equal(responses.split("\r\n"), Array(3).fill("HTTP/1.1 200 OK"));
});

test("an upgrade keeps the data, the configuration and the enabled unit", async () => {
  await inDebian(`systemctl enable sundial
    dpkg-deb --raw-extract ${DEB} /tmp/newer
    sed -i '/^Version:/s/$/+1/' /tmp/newer/DEBIAN/control
    dpkg-deb -Znone --build /tmp/newer
    dpkg --install /tmp/newer.deb
    grep -e --http-data /etc/sundial/server.env
    systemctl is-enabled sundial`);
  assert.is(await withService(GET), "safe");
});

test("removing and purging keep the data and the certificates for a later installation", async () => {
  await inDebian(`touch /etc/sundial/ca.crt
    dpkg --remove sundial-kv
    test ! -e /usr/lib/sundial-kv
    test -e /etc/sundial/server.env
    dpkg --purge sundial-kv
    test ! -L /etc/systemd/system/multi-user.target.wants/sundial.service
    test -e /etc/sundial/ca.crt
    dpkg --install /tmp/newer.deb`);
  assert.is(await withService(GET), "safe");
});

test.run();
