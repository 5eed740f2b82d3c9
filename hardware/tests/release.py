"""What image/release refuses and collects, and what the workflows' scripts decide. Each test has its own repository, or a stand-in for gh."""

import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import tarfile
import tempfile
import time
import unittest
import zipfile

REPOSITORY = pathlib.Path(__file__).resolve().parent.parent.parent
URL = "https://example.org/bramble/v1.2.0"
# A real build takes minutes. This one has the real options, compression and Imager's list, around a card of a few bytes.
BUILD = """#!/usr/bin/env bash
set -euo pipefail
image=$(dirname "$0") repository=$(dirname "$0")/.. SOURCE_DATE_EPOCH=0
for part in say options card publish; do . "$image/lib/$part.sh"; done
read_options "$@"
name=bramble-$version work=$output/work
install -D "$daemon" "$work/tree/usr/bin/bramble"
install -D "$cert" "$work/tree/etc/bramble/update.pem"
install -D /dev/null "$work/tree/usr/lib/systemd/system/bramble.service"
echo card | tee "$work/packages.txt" "$output/$name.img" ${bundle:+"$output/$name.raucb"} "$output/build.log"
echo "$key $pi_mirror $releases" >"$output/options"
cp "${last_kernel:-/dev/null}" "$work/kernel.tar"
(compress_card)
publish_card
"""
# The real one needs the workspace, and image/test checks its files. This one writes the daemon's ELF machine.
NOTICES = """#!/bin/sh
[ "$1" != --command ] || shift 2
od --address-radix n --format u1 --skip-bytes 18 --read-bytes 1 "$1" | tee "$2/NOTICES.txt" >"$2/sbom.cdx.json"
"""
# tests/lab/tests/book.rs checks the real one.
MANUAL = """#!/bin/sh
mkdir -p "$2" && echo book >"$2/index.html"
"""
# The calls of .github/scripts. Any other one fails.
GH = """#!/bin/sh
[ -z "$OFFLINE" ] || exit 1
case $* in
"release list --exclude-drafts "*"select(.isLatest).tagName") echo "$LATEST" ;;
"release list --exclude-drafts "*".[].tagName") printf '%s\\n' $TAGS ;;
"release download --pattern *.packages.txt --output -") echo "$PACKAGES" ;;
"release view --json assets "*) printf '%s\\n' $ASSETS ;;
"release download --pattern *.kernel.tar --output "*) echo kernel >"$6" ;;
"api repos/me/bramble/commits/"*) echo " $TAGS " | grep -qF " ${2##*/} " && echo c0ffee ;;
"api repos/me/bramble/git/refs "*) [ "$GH_TOKEN" = "$MAY_TAG" ] && echo "gh: $4 $6" ;;
"workflow run release.yml --ref "*) [ -z "$DISABLED" ] && echo "gh: run $5" ;;
*) exit 2 ;;
esac
"""
# The build's steps around the choice of a kernel. Arguments: the folder image, a folder to work in, and --last-kernel.
CHOOSE_KERNEL = """set -euo pipefail
image=$1 work=$2 last_kernel=$3 cache=$2/cache mirror=unused SOURCE_DATE_EPOCH=0
for part in say packages kernel_delay; do . "$image/lib/$part.sh"; done
: >"$work/status"
apt_for "$work/status" trixie
echo "deb [trusted=yes] copy:$work/archive ./" >"$work/apt/sources.list"
fetch openssl '?name(^linux-image)'
choose_kernel
mkdir "$work/tree"
unpack "$work/tree"
"""


class Release(unittest.TestCase):
    """The repository has version 1.2.0 and its tag, and image/release.pem is the certificate of ../release.key."""

    def setUp(self):
        self.place = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="bramble release ")))
        self.clone = self.place / "clone"
        for name in ("lib", "debian", "files/usr/lib"):
            shutil.copytree(REPOSITORY / "image" / name, self.clone / "image" / name)
        for name in (".github/scripts", "daemon/apps/apps/ready"):
            shutil.copytree(REPOSITORY / name, self.clone / name)
        for name, machine in {"daemon": 183, "amd64": 62}.items():
            (self.place / name).write_bytes(b"\x7fELF" + bytes(14) + bytes([machine, 0]) + b"1.2.0 (node protocol 2)")
        for name in ("release", "package", "catalog", "command", "bramble.svg"):
            shutil.copy(REPOSITORY / "image" / name, self.clone / "image")
        for name, text in {"image/build": BUILD, "image/test": '#!/bin/sh\n[ -z "$BAD_IMAGE" ]\n', "image/lib/tools.sh": "need_tools() { :; }\n",
                           "image/test-raspberrypi": "#!/bin/sh\necho FINGERPRINT\n", "image/notices": NOTICES, "image/manual": MANUAL,
                           "LICENSE": "", "Cargo.toml": 'version = "1.2.0"\n', ".gitignore": "/target\n*.key\n"}.items():
            (self.clone / name).write_text(text)
            (self.clone / name).chmod(0o755)
        self.key_pair("../release.key", "image/release.pem")
        self.shell("git init && git add . && git commit -m first && git tag --annotate -m tag v1.2.0")

    def call(self, words, **variables):
        """Runs a command in the repository, without the user's settings for git."""
        person = {f"GIT_{role}_{part}": "test" for role in ("AUTHOR", "COMMITTER") for part in ("NAME", "EMAIL")}
        return subprocess.run(words, cwd=self.clone, env={"PATH": os.environ["PATH"]} | person | variables, capture_output=True, text=True, check=False)

    def shell(self, line):
        """Runs a line that must succeed."""
        done = self.call(["sh", "-c", line])
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def key_pair(self, key, certificate):
        """Writes a new key and its certificate."""
        self.shell(f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=test -keyout {key} -out {certificate}")

    def release(self, *changed, **variables):
        """Runs image/release with valid options, followed by the changed ones."""
        return self.call(["image/release", "--tag", "v1.2.0", "--publish", URL, "--key", "../release.key", "--daemon", "../daemon", "--amd64", "../amd64", *changed],
                         **variables)

    def workflow(self, ref, *options, **variables):
        """Runs the release workflow's script for a ref, such as "tag v1.2.0"."""
        kind, name = ref.split()
        github = {"GITHUB_REF_TYPE": kind, "GITHUB_REF_NAME": name, "GITHUB_SERVER_URL": "https://example.org", "GITHUB_REPOSITORY": "me/bramble",
                  "RUNNER_TEMP": str(self.place), "TMPDIR": str(self.place)}
        return self.call([".github/scripts/build-release", *options], **github, **variables)

    def assert_refused(self, reason, *changed):
        """In one line, and before anything is built."""
        done = self.release(*changed)
        self.assertEqual((done.returncode, done.stdout, done.stderr.count("\n")), (1, "", 1), done.stderr)
        self.assertIn(reason, done.stderr)
        self.assertFalse((self.clone / "target").exists())

    def test_the_folder_has_the_published_files_with_their_checksums(self):
        """Imager's list names files of that folder."""
        done = self.release("--publish", f"{URL}/")
        self.assertEqual(done.returncode, 0, done.stderr)
        files = {file.name: file.read_bytes() for file in (self.clone / "target/publish/v1.2.0").iterdir()}
        sums = dict(line.split()[::-1] for line in files.pop("SHA256SUMS").decode().splitlines())
        self.assertEqual(sums, {name: hashlib.sha256(content).hexdigest() for name, content in files.items()})
        for name in ("NOTICES.txt", "sbom.cdx.json"):
            self.assertEqual([int(files.pop(f"bramble-1.2.0-{architecture}.{name}")) for architecture in ("arm64", "amd64")], [183, 62])
        self.assertEqual(sorted(files), ["bramble-1.2.0-aarch64", "bramble-1.2.0-debian.img.xz", "bramble-1.2.0-debian.raucb", "bramble-1.2.0.img.xz",
                                         "bramble-1.2.0.kernel.tar",
                                         "bramble-1.2.0.packages.txt", "bramble-1.2.0.raucb", "bramble-catalog.tar.gz", "bramble-catalog.tar.gz.sig", "bramble.raucb",
                                         "bramble.rpi-imager-manifest", "bramble.service", "bramble.svg", "bramble_1.2.0_amd64.deb",
                                         "bramble_1.2.0_arm64.deb", "update.pem"])
        listed = json.loads(files["bramble.rpi-imager-manifest"])["os_list"][0]
        self.assertEqual([listed[field] for field in ("name", "url", "icon", "image_download_sha256")],
                         ["Bramble 1.2.0", f"{URL}/bramble-1.2.0.img.xz", f"{URL}/bramble.svg", sums["bramble-1.2.0.img.xz"]])

    def test_each_command_is_packed_under_the_name_bramble(self):
        """Artifacts of a workflow lose their modes."""
        for program in ("aarch64-apple-darwin/bramble-cli", "x86_64-pc-windows-msvc/bramble-cli.exe"):
            self.shell(f"install -D --mode 644 ../amd64 ../commands/{program}")
        done = self.release("--commands", "../commands")
        self.assertEqual(done.returncode, 0, done.stderr)

        folder = self.clone / "target/publish/v1.2.0"
        with tarfile.open(folder / "bramble-command-macos-arm64.tar.gz") as archive:
            self.assertEqual(archive.getmember("bramble").mode, 0o755)
        with zipfile.ZipFile(folder / "bramble-command-windows-amd64.zip") as archive:
            self.assertEqual(sorted(archive.namelist()), ["LICENSE.txt", "NOTICES.txt", "bramble.exe", "sbom.cdx.json"])
        self.assertIn("bramble-command-windows-amd64.zip", (folder / "SHA256SUMS").read_text())

    def test_a_rebuild_has_a_version_of_its_own_and_is_offered_to_a_pi_5(self):
        """Boards only install a version that they don't have. Debian's kernel does not fit a Pi 5."""
        self.shell("git tag v1.2.0.20270104")
        self.assertEqual(self.release("--tag", "v1.2.0.20270104").returncode, 0)
        self.assertTrue((self.clone / "target/publish/v1.2.0.20270104/bramble-1.2.0.20270104.raucb").exists())
        for folder, is_offered in {"image.release": True, "image.release-debian": False}.items():
            listed = json.loads((self.clone / "target" / folder / "bramble.rpi-imager-manifest").read_text())
            self.assertEqual("pi5-64bit" in listed["os_list"][0]["devices"], is_offered)

    def test_a_rebuild_passes_the_last_kernel_on(self):
        """The next rebuild needs the packages again."""
        self.assert_refused("--last-kernel ../kernel.tar: no such file", "--last-kernel", "../kernel.tar")

        self.shell("echo kernel >../kernel.tar")
        self.assertEqual(self.release("--last-kernel", "../kernel.tar").returncode, 0)
        self.shell("cmp ../kernel.tar target/publish/v1.2.0/bramble-1.2.0.kernel.tar")

    def test_a_development_package_is_older_than_its_release_and_leaves_the_kernel_alone(self):
        """The image's settings for panics and swap would be wrong on a PC."""
        self.shell("sed -i s/1.2.0/1.2.0-dev/ Cargo.toml ../amd64 && image/package --daemon ../amd64")
        package = "target/package/bramble_1.2.0-dev_amd64.deb"
        self.shell(f"dpkg --compare-versions $(dpkg-deb --field {package} Version) lt 1.2.0 && dpkg-deb --extract {package} ../files")
        settings = (self.place / "files/usr/lib/sysctl.d/60-bramble.conf").read_text().splitlines()
        self.assertEqual([line.split()[0] for line in settings], ["vm.max_map_count", "net.ipv4.ip_forward", "fs.inotify.max_user_instances"])

    def test_the_package_has_completions_where_the_shells_look(self):
        self.shell("image/package --daemon ../amd64 && dpkg-deb --extract target/package/bramble_1.2.0_amd64.deb ../files")
        for shell, path in {"bash": "bash-completion/completions/bramble", "zsh": "zsh/vendor-completions/_bramble", "fish": "fish/vendor_completions.d/bramble.fish"}.items():
            self.assertIn(f"bramble completion {shell}", (self.place / "files/usr/share" / path).read_text())

    def test_a_trial_needs_no_tag_and_never_has_the_releases_certificate(self):
        """A second trial replaces the first."""
        self.shell("git tag --delete v1.2.0 && echo >>Cargo.toml")
        for _ in range(2):
            self.shell("image/release --trial --daemon ../daemon --amd64 ../amd64")
        self.shell("cmp target/keys/update.pem target/publish/trial/update.pem")
        self.assertIn("--trial takes no --tag", self.release("--trial").stderr)

    def test_a_rehearsal_has_the_real_archive_and_a_throwaway_key_and_survives_failed_checks(self):
        """The run still fails, but its images can be started."""
        self.shell("git tag --delete v1.2.0 && git rm image/release.pem")
        done = self.workflow("branch v1.2.0", "--daemon", "../daemon", "--amd64", "../amd64", BAD_IMAGE="yes")
        self.assertEqual((done.returncode, done.stderr.count("failed a check")), (1, 2), done.stderr)
        self.shell("cd target/publish/rehearsal && sha256sum --check SHA256SUMS && test -s bramble-1.2.0-rehearsal.img.xz")
        key, archive, _ = (self.clone / "target/image.release/options").read_text().rsplit(" ", 2)
        self.assertIn("raspberrypi", archive)
        self.assertFalse(pathlib.Path(key).parent.exists())
        self.assertFalse((self.clone / "target/keys").exists())

    def test_a_rehearsal_replaces_the_last_one_but_no_other_folder(self):
        """Nor does it accept the releases' key."""
        self.shell("mkdir -p target/publish/rehearsal && touch target/publish/rehearsal/old")
        self.shell("image/release --rehearse --check && test -e target/publish/rehearsal/old")
        self.shell("image/release --rehearse --daemon ../daemon --amd64 ../amd64 && test ! -e target/publish/rehearsal/old")
        for options, reason in {"--output image": "is not an empty folder", "--key ../release.key": "--rehearse takes no", "--trial": "--trial takes no"}.items():
            self.assertIn(reason, self.call(["image/release", "--rehearse", *options.split()]).stderr)

    def test_the_workflow_checks_the_key_without_building(self):
        """The job `check` has no daemon and none of the image's tools."""
        self.key_pair("../other.key", "../other.pem")
        for key, code, text in (("", 1, "no secret RELEASE_KEY"), ((self.place / "other.key").read_text(), 1, "is not the key of"),
                                ((self.place / "release.key").read_text(), 0, "release 1.2.0 can be built")):
            done = self.workflow("tag v1.2.0", "--check", RELEASE_KEY=key)
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertIn(text, done.stdout + done.stderr)
            self.assertFalse((self.place / "RELEASE_KEY").exists() or (self.clone / "target").exists())

    def test_the_workflow_warns_of_a_private_repository(self):
        """Its files can still be downloaded by hand, so the run continues."""
        for private in ("true", "false"):
            done = self.workflow("branch main", "--check", IS_PRIVATE=private)
            self.assertEqual((done.returncode, "::warning::me/bramble is private" in done.stdout), (0, private == "true"))

    def test_the_workflow_gives_its_repositorys_urls_and_hides_the_secret_from_the_build(self):
        """A fork's boards must ask the fork for releases."""
        self.shell("""echo '[ -z "$RELEASE_KEY" ]' >>image/test && git commit -am second && git tag --force v1.2.0""")
        done = self.workflow("tag v1.2.0", "--daemon", "../daemon", "--amd64", "../amd64", RELEASE_KEY=(self.place / "release.key").read_text())
        self.assertEqual(done.returncode, 0, done.stderr)
        releases = "https://example.org/me/bramble/releases"
        self.assertIn(f"{releases}/download/v1.2.0/bramble-1.2.0.img.xz", (self.clone / "target/publish/v1.2.0/bramble.rpi-imager-manifest").read_text())
        self.assertIn(f"{releases}/latest/download/bramble.raucb", (self.clone / "target/image.release/options").read_text())

    def test_an_image_that_fails_its_checks_is_not_collected(self):
        """image/test looks for secrets, among other things."""
        self.assertIn("failed a check", self.release(BAD_IMAGE="yes").stderr)
        self.assertFalse((self.clone / "target/publish").exists())

    def test_the_tag_must_be_the_version_and_the_checkout(self):
        """Otherwise two different builds would have one version."""
        self.assert_refused("the tag v1.3.0 is not v1.2.0", "--tag", "v1.3.0")
        self.shell("git commit --allow-empty -m second")
        self.assert_refused("not at the tag v1.2.0")
        self.shell("git tag --delete v1.2.0")
        self.assert_refused("not at the tag v1.2.0")
        shutil.rmtree(self.clone / ".git")
        self.assert_refused("git can't read")

    def test_changed_new_and_ignored_files_are_refused(self):
        """An ignored file in image/ would be copied into the image."""
        for name in ("Cargo.toml", "notes", "image/lib/ssh.key"):
            self.shell(f"echo >>{name}")
            self.assert_refused(f"differs from the tag v1.2.0, first in {name}:")
            self.shell("git checkout . && git clean -fx")

    def test_only_the_key_of_the_certificate_signs(self):
        """There is no fallback to a development key."""
        self.key_pair("../other.key", "../other.pem")
        self.shell(": >../empty.key")
        self.assert_refused("no signing key:", "--key", "")
        self.assert_refused("no signing key in ../empty.key", "--key", "../empty.key")
        self.assert_refused("not an unencrypted private key", "--key", "../other.pem")
        self.assert_refused("no certificate in missing.pem", "--cert", "missing.pem")
        self.assert_refused("is not a certificate", "--cert", "../other.key")
        self.assert_refused("../other.key is not the key of", "--key", "../other.key")

    def test_bad_options_are_refused(self):
        """Also the daemon of another version, and a folder whose files would be published too."""
        (self.place / "old").write_text("1.2.0-dev (node protocol 2)")
        self.assert_refused("../old is not Bramble 1.2.0", "--daemon", "../old")
        self.assert_refused("../old is not Bramble 1.2.0", "--amd64", "../old")
        self.assert_refused("../daemon is not a program for amd64", "--amd64", "../daemon")
        self.assert_refused("no such file", "--daemon", "missing")
        self.assert_refused("is not an empty folder", "--output", "..")
        self.assert_refused("must be an address", "--publish", "example.org")
        self.assert_refused("--key needs a value", "--key")
        self.assert_refused("unknown option --version", "--version", "1")


class Rebuilds(unittest.TestCase):
    """The scripts that decide on the weekly rebuild."""

    def setUp(self):
        self.place = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="bramble rebuilds ")))
        (self.place / "gh").write_text(GH)
        (self.place / "gh").chmod(0o755)

    def script(self, name, *arguments, **variables):
        """Runs a script of .github/scripts, which finds only the stand-in for gh."""
        return subprocess.run([REPOSITORY / ".github/scripts" / name, *arguments], env={"PATH": f"{self.place}:{os.environ['PATH']}"} | variables,
                              capture_output=True, text=True, check=False)

    def reason(self, tag, kernel, **variables):
        """Asks about a tag with that kernel, while the latest release has 6.12.47."""
        packages = "linux-base 4.12 -\nlinux-image-6.12.47+rpt-rpi-v8 1:6.12.47-1+rpt1 -\nlinux-image-rpi-v8 {} -\n"
        (self.place / "packages.txt").write_text(packages.format(kernel))
        return self.script("prerelease-reason", tag, self.place / "packages.txt", PACKAGES=packages.format("1:6.12.47-1+rpt1"), **variables)

    def test_only_a_preview_or_a_rebuild_with_another_kernel_series_is_a_prerelease(self):
        """A maintainer who tags a release has chosen its kernel."""
        for tag, kernel, reason in (("v1.2.0.20270104", "1:6.12.62-1+rpt1", "^$"), ("v1.2.0.20270104", "1:6.18.34-1+rpt1", "from 6.12 to 6.18"),
                                    ("v1.2.0.1", "6.1.21-1", "from 6.12 to 6.1\\."), ("v1.3.0", "1:6.18.34-1+rpt1", "^$"), ("v1.3.0-rc.1", "1:6.12.47-1", "preview")):
            done = self.reason(tag, kernel)
            self.assertEqual(done.returncode, 0, done.stderr)
            self.assertRegex(done.stdout, reason)

    def test_an_unknown_kernel_or_an_unreachable_server_stops_the_rebuild(self):
        """An empty answer would publish it to all boards, or skip the week unnoticed."""
        done = self.reason("v1.2.0.20270104", "")
        self.assertEqual(done.returncode, 1)
        self.assertIn("the packages of v1.2.0.20270104 lack linux-image-rpi-v8", done.stderr)
        self.assertEqual(self.reason("v1.2.0.20270104", "1:6.12.62-1", OFFLINE="yes").returncode, 1)
        self.assertEqual(self.script("weekly-plan", OFFLINE="yes").returncode, 1)

    def test_todays_packages_are_compared_with_the_newest_build_of_the_latest_version(self):
        """Also if that build is a pre-release, of which the run then warns."""
        others = "v1.3.0-rc.1 v1.2.10.20270301 v1.1.0.20270201 v1.2.1"
        for latest, rebuilds, last in (("v1.2.1", "", "v1.2.1"), ("v1.2.1", "v1.2.1.20270111 v1.2.1.20270104", "v1.2.1.20270111"),
                                       ("v1.2.1.20270111", "v1.2.1.20270111 v1.2.1.9", "v1.2.1.20270111")):
            done = self.script("weekly-plan", LATEST=latest, TAGS=f"{rebuilds} {others}")
            self.assertRegex(done.stdout, rf"^last={last}\nnext=v1\.2\.1\.\d{{8}}\n$")
            self.assertEqual("::warning::" in done.stderr, last != latest)
        done = self.script("weekly-plan", TAGS="v1.0.0-rc.1")
        self.assertEqual((done.returncode, done.stdout), (0, ""))

    def test_only_a_release_without_its_kernel_lifts_the_delay(self):
        """An unreachable server must not."""
        file = self.place / "kernel.tar"
        self.assertEqual(self.script("last-kernel", file, OFFLINE="yes").returncode, 1)

        done = self.script("last-kernel", file, ASSETS="bramble.raucb")
        self.assertEqual((done.returncode, "::warning::" in done.stdout, file.exists()), (0, True, False))

        self.script("last-kernel", file, ASSETS="bramble-1.2.0.kernel.tar bramble.raucb")
        self.assertEqual(file.read_text(), "kernel\n")

    def start(self, **variables):
        """Starts a rebuild. Only the token in MAY_TAG can create its tag."""
        usual = {"GH_REPO": "me/bramble", "GH_TOKEN": "own", "TAGS": "v1.2.0"}
        return self.script("start-rebuild", "v1.2.0", "v1.2.0.7", **usual | variables)

    def test_a_rebuild_starts_once_with_either_token(self):
        """GitHub itself starts the workflow for a tag from a personal token."""
        tag = "gh: ref=refs/tags/v1.2.0.7 sha=c0ffee"
        run = "gh: run v1.2.0.7"
        for variables, calls in (({"MAY_TAG": "own"}, [tag, run]),
                                 ({"MAY_TAG": "personal", "REBUILD_TOKEN": "personal"}, [tag]),
                                 ({"TAGS": "v1.2.0 v1.2.0.7"}, [run])):
            done = self.start(**variables)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
            self.assertEqual([line for line in done.stdout.splitlines() if line.startswith("gh:")], calls)

    def test_a_refused_rebuild_prints_the_command_to_run_by_hand(self):
        """Also with a token that has expired."""
        push = "git push origin c0ffee:refs/tags/v1.2.0.7"
        run = "gh workflow run release.yml --repo me/bramble --ref v1.2.0.7"
        for variables, command in (({}, push), ({"REBUILD_TOKEN": "expired"}, push),
                                   ({"MAY_TAG": "own", "DISABLED": "yes"}, run)):
            done = self.start(**variables)
            self.assertEqual(done.returncode, 1)
            self.assertRegex(done.stdout, f"::error::.*{command}\n")


class KernelDelay(unittest.TestCase):
    """The real apt, with archives in which the kernel and a package of Debian's have the same version."""

    def build(self, version, days, last_kernel=""):
        """Unpacks an archive whose packages are so many days old. Returns the build's folder."""
        work = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="bramble-kernel-")))
        (work / "archive").mkdir()
        for name in ("linux-image-rpi-v8", f"linux-image-{version}+rpt-rpi-v8", "openssl"):
            self.add_package(work, name, version, time.time() - days * 86400)

        subprocess.run(["bash", "-c", CHOOSE_KERNEL, "build", REPOSITORY / "image", work, last_kernel],
                       env={"PATH": os.environ["PATH"]}, capture_output=True, text=True, check=True)
        return work

    def add_package(self, work, name, version, uploaded):
        """The package has one file, which is named like the package's line in the build's list."""
        control = f"Package: {name}\nVersion: 1:{version}\nArchitecture: arm64\n"
        (work / name / "DEBIAN").mkdir(parents=True)
        (work / name / "DEBIAN/control").write_text(control)
        (work / name / f"{name} 1:{version} arm64").touch()

        file = work / f"archive/{name}.deb"
        subprocess.run(["dpkg-deb", "--build", work / name, file], capture_output=True, check=True)
        os.utime(file, (uploaded, uploaded))

        digest = hashlib.sha256(file.read_bytes()).hexdigest()
        with (work / "archive/Packages").open("a") as index:
            index.write(f"{control}Filename: {file.name}\nSize: {file.stat().st_size}\nSHA256: {digest}\n\n")

    def test_a_new_kernel_waits_three_weeks_and_debians_packages_do_not(self):
        """The first build is a release, and each rebuild gets the kernel of the build before."""
        last_kernel = ""
        for newest, days, kernel in (("6.18.1", 0, "6.18.1"), ("6.18.2", 6, "6.18.1"),
                                     ("6.18.3", 20, "6.18.1"), ("6.18.3", 21, "6.18.3")):
            work = self.build(newest, days, last_kernel)
            last_kernel = work / "kernel.tar"

            wanted = [f"linux-image-{kernel}+rpt-rpi-v8 1:{kernel} arm64",
                      f"linux-image-rpi-v8 1:{kernel} arm64", f"openssl 1:{newest} arm64"]
            self.assertEqual((work / "chosen").read_text().splitlines(), wanted)
            self.assertEqual(sorted(os.listdir(work / "tree")), wanted)

    def test_a_file_without_a_kernel_is_refused(self):
        """The image would have no kernel at all."""
        with self.assertRaises(subprocess.CalledProcessError) as failure:
            self.build("6.18.1", 0, REPOSITORY / "LICENSE")
        self.assertIn("has no package linux-image-rpi-v8", failure.exception.stderr)
