"""What image/release refuses, and what it collects of a build. Each test has a small repository of its own."""

import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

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
(compress_card)
publish_card
"""


class Release(unittest.TestCase):
    """The repository has version 1.2.0 and its tag, and image/release.pem is the certificate of ../release.key."""

    def setUp(self):
        self.place = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="bramble release ")))
        self.clone = self.place / "clone"
        for name in ("lib", "debian", "files/usr/lib"):
            shutil.copytree(REPOSITORY / "image" / name, self.clone / "image" / name)
        for name, machine in {"daemon": 183, "amd64": 62}.items():
            (self.place / name).write_bytes(b"\x7fELF" + bytes(14) + bytes([machine, 0]) + b"1.2.0 (node protocol 2)")
        for name in ("release", "package", "bramble.svg"):
            shutil.copy(REPOSITORY / "image" / name, self.clone / "image")
        for name, text in {"image/build": BUILD, "image/test": '#!/bin/sh\n[ -z "$BAD_IMAGE" ]\n', "image/lib/tools.sh": "need_tools() { :; }\n",
                           "image/test-raspberrypi": "#!/bin/sh\necho FINGERPRINT\n",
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
        self.assertEqual(sorted(files), ["bramble-1.2.0-aarch64", "bramble-1.2.0-debian.img.xz", "bramble-1.2.0-debian.raucb", "bramble-1.2.0.img.xz",
                                         "bramble-1.2.0.packages.txt", "bramble-1.2.0.raucb", "bramble.raucb",
                                         "bramble.rpi-imager-manifest", "bramble.service", "bramble.svg", "bramble_1.2.0_amd64.deb",
                                         "bramble_1.2.0_arm64.deb", "update.pem"])
        listed = json.loads(files["bramble.rpi-imager-manifest"])["os_list"][0]
        self.assertEqual([listed[field] for field in ("name", "url", "icon", "image_download_sha256")],
                         ["Bramble 1.2.0", f"{URL}/bramble-1.2.0.img.xz", f"{URL}/bramble.svg", sums["bramble-1.2.0.img.xz"]])

    def test_a_rebuild_has_a_version_of_its_own_and_is_offered_to_a_pi_5(self):
        """Boards only install a version that they don't have. Debian's kernel does not fit a Pi 5."""
        self.shell("git tag v1.2.0.20270104")
        self.assertEqual(self.release("--tag", "v1.2.0.20270104").returncode, 0)
        self.assertTrue((self.clone / "target/publish/v1.2.0.20270104/bramble-1.2.0.20270104.raucb").exists())
        for folder, is_offered in {"image.release": True, "image.release-debian": False}.items():
            listed = json.loads((self.clone / "target" / folder / "bramble.rpi-imager-manifest").read_text())
            self.assertEqual("pi5-64bit" in listed["os_list"][0]["devices"], is_offered)

    def test_a_development_package_is_older_than_its_release_and_leaves_the_kernel_alone(self):
        """The image's settings for panics and swap would be wrong on a PC."""
        self.shell("sed -i s/1.2.0/1.2.0-dev/ Cargo.toml ../amd64 && image/package --daemon ../amd64")
        package = "target/package/bramble_1.2.0-dev_amd64.deb"
        self.shell(f"dpkg --compare-versions $(dpkg-deb --field {package} Version) lt 1.2.0 && dpkg-deb --extract {package} ../files")
        settings = (self.place / "files/usr/lib/sysctl.d/60-bramble.conf").read_text().splitlines()
        self.assertEqual([line.split()[0] for line in settings], ["vm.max_map_count", "net.ipv4.ip_forward", "fs.inotify.max_user_instances"])

    def test_a_trial_needs_no_tag_and_never_has_the_releases_certificate(self):
        """A second trial replaces the first."""
        self.shell("git tag --delete v1.2.0 && echo >>Cargo.toml")
        for _ in range(2):
            self.shell("image/release --trial --daemon ../daemon --amd64 ../amd64")
        self.shell("cmp target/keys/update.pem target/publish/trial/update.pem")
        self.assertIn("--trial takes no --tag", self.release("--trial").stderr)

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
