"""What holds for all cards: TOML that says what was given, keys that are never twice, scripts that shellcheck passes."""

import os
import pathlib
import random
import re
import shutil
import subprocess
import tempfile
import tomllib
import unittest

from place import Place

HERE = pathlib.Path(__file__).resolve().parent.parent
REPOSITORY = HERE.parent
# What macOS's bash 3.2 does not know, or reads in another way: within ${}, a position with a colon of its own, and a brace with a backslash.
NEWER = re.compile(r"\b(mapfile|readarray|coproc|EPOCHREALTIME|EPOCHSECONDS|BASHPID)\b|\b(declare|local|typeset) -[Angu]|wait -n"
                   r"|\$\{\w+(,|\^)|&>>|\|&|\{\w+\}[<>]|\$\{\w+@|\[-\d+\]\}|read -t [\d]*\."
                   r"|\$\{\w+:[^-+=?}][^}]*\$\{\w+:|\$\{[^}]*\\\}")


def library(script, *args):
    """Runs a line of bash with the parts of lib/ that need nothing else."""
    parts = "; ".join(f'. "{HERE}/lib/{part}.sh"' for part in ("say", "address", "settings", "cluster", "lock"))
    return subprocess.run(["bash", "-c", f"set -euo pipefail; me=test; {parts}; {script}", "test", *args],
                          capture_output=True, env=os.environ | {"LC_ALL": "C"}, check=False)


def scripts():
    """Every shell script of the repository, known by its extension or its first line."""
    listed = subprocess.run(["git", "-c", "safe.directory=*", "ls-files", "--cached", "--others", "--exclude-standard"], cwd=REPOSITORY, check=True, capture_output=True, text=True)
    for name in listed.stdout.splitlines():
        path = REPOSITORY / name
        if path.is_file() and not path.is_symlink():
            with open(path, "rb") as file:
                head = file.readline(100)
            if path.suffix == ".sh" or re.match(rb"#!.*\b(ba|da|)sh\b|# shellcheck shell=", head):
                yield path


class Laws(unittest.TestCase):
    """Each holds without a recording."""

    def test_any_text_comes_back_from_toml(self):
        """Seeded, so that a failure stays one."""
        dice = random.Random(5)
        texts = ['"', "\\", '\\"', "a'b", "ä€😀", "[x]", "# no", "a=b", "$(id)", "`id`", "%s%n", " ", "&/\\1"]
        texts += ["".join(dice.choice("\"\\'aä€ =#[]{}$`&%/,.") for _ in range(dice.randint(1, 30))) for _ in range(150)]
        done = library('shift 0; for one in "$@"; do printf "k = %s\\n\\0" "$(quoted "$one")"; done', *texts)
        self.assertEqual(done.returncode, 0, done.stderr)
        read = [tomllib.loads(line.decode())["k"] for line in done.stdout.split(b"\0")[:-1]]
        self.assertEqual(read, texts)

    def test_join_keys_are_long_readable_and_never_the_same(self):
        """150 bits each."""
        done = library("for i in 1 2 3 4 5 6 7 8; do new_join_key; done")
        keys = done.stdout.decode().split()
        self.assertEqual(len(set(keys)), 8)
        for key in keys:
            self.assertRegex(key, r"^([a-km-np-z2-9]{5}-){5}[a-km-np-z2-9]{5}$")

    def test_folders_that_sudo_makes_are_the_persons(self):
        """Also ~/.config, which a fresh account lacks."""
        with tempfile.TemporaryDirectory() as home:
            done = library('id() { echo 0; }; chown() { echo "$@"; }; SUDO_UID=501 SUDO_GID=20 XDG_CONFIG_HOME=$1/.config set_cluster=home; cluster_begin',
                           home)
            self.assertEqual(done.stdout.decode().splitlines(), [f"501:20 {home}/.config", f"501:20 {home}/.config/bramble"], done.stderr)

    def test_the_first_password_is_the_daemons(self):
        """As daemon/clients/web/src/password.rs has it."""
        done = library(f'. "{HERE}/lib/debian.sh"; first_password key')
        self.assertEqual(done.stdout.decode(), "6xxs-b49c-chm3\n")

    def test_each_systems_dd_is_asked_in_its_own_way(self):
        """GNU's past the page cache, also where it is the second one (Ubuntu since 25.10); another one once the cache is empty."""
        gnu, other = "dd (GNU coreutils) 9.7", "dd (uutils coreutils) 0.2.2"
        for programs, wanted in (({"dd": gnu}, "dd iflag=direct if=card"),
                                 ({"dd": other, "gnudd": gnu}, "gnudd iflag=direct if=card"),
                                 ({"dd": other}, "blockdev --flushbufs card\ndd if=card")):
            stand_ins = "; ".join(f'{name}() {{ if [ "$1" = --version ]; then echo "{version}"; else echo "{name} $*"; fi; }}'
                                  for name, version in {"blockdev": "", **programs}.items())
            done = library(f'. "{HERE}/lib/debian.sh"; {stand_ins}; target_kind=disk target=card; past_cache iflag if=card')
            self.assertEqual(done.stdout.decode(), f"{wanted}\n", done.stderr)

    def test_missing_programs_are_named_by_the_systems_own_packages(self):
        """Debian's and Fedora's."""
        for there, wanted in (("apt-get", "apt-get install avahi-utils avahi-daemon"), ("dnf", "dnf install avahi-tools avahi")):
            done = library(f'. "{HERE}/lib/debian.sh"; command() {{ [ "$2" = {there} ]; }}; browse 1')
            self.assertEqual(done.returncode, 1)
            self.assertIn(wanted, done.stderr.decode())

    def test_a_board_s_trouble_is_shown_whole(self):
        """As old versions of avahi write it, as dns-sd does, and as avahi does."""
        for trouble in ('line 2: hostname = "my board": must be letters', 'the card says cluster = "shop"', "hot: 82 °C; no new tasks", "“…”", ""):
            quoted = trouble.replace('"', '\\"')
            numbered = "".join(chr(byte) if byte < 127 else f"\\{byte}" for byte in quoted.encode())
            for text in (trouble, quoted, numbered):
                for texts in (f'"v=1" "trouble={text}"', f'"trouble={text}" "v=1"'):
                    done = library(f'. "{HERE}/lib/boards.sh"; one_text trouble "$1"', texts)
                    self.assertEqual(done.stdout.decode(), trouble, done.stderr)

    def test_a_stranger_s_text_commands_no_terminal(self):
        """By ASCII's control characters, by those of UTF-8, or by bytes that are no UTF-8."""
        for text, shown in ((b"\x1b[2J \xc3\xa9", b"?[2J \xc3\xa9"), (b"\xc2\x9b2J \xc3\xa9", b"?2J \xc3\xa9"), (b"\x9b2J \xc3\xa9", b"?2J ??")):
            self.assertEqual(library('printf %s "$1" | harmless', text).stdout, shown)

    def test_a_card_that_a_desktop_mounts_while_it_is_confirmed_is_taken(self):
        """Before that, only with --unmount."""
        stand_ins = ("disk_look() { disk_path=$1 disk_raw=$1 disk_whole=1 disk_system=0 disk_size=9 disk_readonly=0 disk_removable=1; }; "
                     "disk_unmount() { disk_mounts=; }; disk_unmount_words() { :; }; disk_writable() { :; }; absolute() { echo \"$1\"; }")
        for confirmed, state in (("/dev/card", 0), ("", 1)):
            done = library(f'. "{HERE}/lib/target.sh"; {stand_ins}; opt_unmount= opt_fixed_disk= image_size=9 disk_mounts=/media/card '
                           f'confirmed={confirmed}; target_open /dev/card')
            self.assertEqual(done.returncode, state, done.stderr)

    def test_an_exported_cdpath_does_no_harm(self):
        """With it, bash's cd prints where it went."""
        for name in ("flash", "provision"):
            done = subprocess.run([f"hardware/{name}", "--help"], cwd=REPOSITORY, env=os.environ | {"CDPATH": str(REPOSITORY)},
                                  capture_output=True, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)

    def test_addresses_are_what_python_takes_for_addresses(self):
        """Python's ipaddress is the judge, on texts near to addresses."""
        import ipaddress
        dice = random.Random(6)
        texts = ["1.2.3.4", "01.2.3.4", "1.2.3", "1.2.3.4.5", "256.1.1.1", "::", "::1", "1::", "1:2:3:4:5:6:7:8", "1:2:3:4:5:6:7::",
                 "::ffff:1.2.3.4", ":1", "1:", ":::", "1::2::3", "fe80::12345", "g::", "", " ", "1..2.3"]
        texts += ["".join(dice.choice("12af:.:") for _ in range(dice.randint(2, 20))) for _ in range(300)]
        done = library('for one in "$@"; do if is_address "$one"; then echo 1; else echo 0; fi; done', *texts)
        for text, said in zip(texts, done.stdout.decode().split(), strict=True):
            try:
                ipaddress.ip_address(text)
                right = "1"
            except ValueError:
                right = "0"
            self.assertEqual(said, right, repr(text))

    def test_gateways_are_in_the_network_that_python_says(self):
        """On random addresses of both kinds."""
        import ipaddress
        dice = random.Random(7)
        pairs = []
        for _ in range(120):
            for bits, kind in ((32, ipaddress.IPv4Address), (128, ipaddress.IPv6Address)):
                one = dice.getrandbits(bits)
                pairs.append((f"{kind(one)}/{dice.randint(1, bits)}", str(kind(one ^ 1 << dice.randrange(bits)))))
        flat = [text for pair in pairs for text in pair]
        done = library('while (($#)); do if in_subnet "$2" "$1"; then echo 1; else echo 0; fi; shift 2; done', *flat)
        for (network, other), said in zip(pairs, done.stdout.decode().split(), strict=True):
            right = ipaddress.ip_address(other) in ipaddress.ip_network(network, strict=False)
            self.assertEqual(said, "1" if right else "0", (network, other))

    def test_a_dead_owners_lock_is_none_and_a_living_ones_holds(self):
        """folder_lock, by the owner's process id."""
        with tempfile.TemporaryDirectory() as folder:
            lock = pathlib.Path(folder) / "lock"
            lock.mkdir()
            (lock / "owner").write_text(f"{os.getpid()}\n")
            self.assertNotEqual(library('folder_lock "$1" 0', str(lock)).returncode, 0)
            gone = subprocess.Popen(["true"])
            gone.wait()
            (lock / "owner").write_text(f"{gone.pid}\n")
            self.assertEqual(library('folder_lock "$1" 0', str(lock)).returncode, 0)

    def test_a_lock_has_one_owner_at_a_time(self):
        """Short-lived owners, so that each one's lock is often looked at when it has just ended."""
        with tempfile.TemporaryDirectory() as folder:
            count = pathlib.Path(folder) / "count"
            count.write_text("0\n")
            once = 'folder_lock "$1" 600 || exit 1; read -r was <"$2"; echo $((was + 1)) >"$2"; folder_unlock "$1"'
            line = f'. "{HERE}/lib/lock.sh"; for _ in $(seq 25); do (exec bash -c \'. "$0"; {once}\' "{HERE}/lib/lock.sh" "$1" "$2") || exit 1; done'
            running = [subprocess.Popen(["bash", "-c", line, "-", f"{folder}/lock", str(count)]) for _ in range(6)]
            self.assertEqual([one.wait() for one in running], [0] * len(running))
            self.assertEqual(count.read_text(), "150\n")

    def test_two_cards_at_once_have_one_key_and_two_numbers(self):
        """Both may be the first of their cluster."""
        with tempfile.TemporaryDirectory() as folder:
            place = Place(pathlib.Path(folder))
            line = [str(HERE / "flash"), "bramble.img", "--cluster", "home", "--hostname", "home-%n", "--yes", "--no-ssh", "--timezone", "UTC"]
            running = [subprocess.Popen([*line, f"{name}.img"], env=place.env, cwd=folder, stdout=subprocess.DEVNULL) for name in "abcd"]
            self.assertEqual([one.wait() for one in running], [0] * len(running))
            cards = [tomllib.loads(place.card(f"{name}.img")) for name in "abcd"]
        self.assertEqual(sorted(card["hostname"] for card in cards), ["home-1", "home-2", "home-3", "home-4"])
        self.assertEqual(len({card["join-key"] for card in cards}), 1)

    def test_only_the_first_card_has_its_board_found_the_cluster_alone(self):
        """Somebody begins with one board, and gets a second one later."""
        with tempfile.TemporaryDirectory() as folder:
            place = Place(pathlib.Path(folder))
            line = [str(HERE / "flash"), "bramble.img", "--cluster", "home", "--yes", "--no-ssh", "--timezone", "UTC"]
            for more in (["%n.img", "--series", "1"], ["2.img"]):
                subprocess.run([*line, *more], env=place.env, cwd=folder, stdout=subprocess.DEVNULL, check=True)
            cards = [tomllib.loads(place.card(f"{number}.img")) for number in (1, 2)]
        self.assertEqual([card.get("boards") for card in cards], [1, None])

    def test_a_card_that_is_begun_beside_the_first_one_has_its_board_join(self):
        """Two at once: the first is not done yet."""
        with tempfile.TemporaryDirectory() as folder:
            done = library('export XDG_CONFIG_HOME=$1; set_cluster=home set_number= set_join_key= set_boards=1; cluster_take; '
                           'echo "$card_number:$set_boards"; set_boards=; cluster_take; echo "$card_number:$set_boards"', folder)
        self.assertEqual(done.stdout.decode().split(), ["1:1", "2:"], done.stderr)

    def test_a_card_with_a_key_from_elsewhere_has_its_board_join(self):
        """Its cluster was founded by other cards, also where it is a series of its own."""
        with tempfile.TemporaryDirectory() as folder:
            place = Place(pathlib.Path(folder))
            (place.folder / "key").write_text("abcde-fghij-klmno-pqrst\n")
            subprocess.run([str(HERE / "flash"), "bramble.img", "%n.img", "--series", "1", "--cluster", "home", "--join-key-file", "key", "--yes", "--no-ssh",
                            "--timezone", "UTC"], env=place.env, cwd=folder, stdout=subprocess.DEVNULL, check=True)
            card = tomllib.loads(place.card("1.img"))
        self.assertEqual((card["join-key"], card.get("boards")), ("abcde-fghij-klmno-pqrst", None))

    def test_the_image_s_help_needs_none_of_debian_s_programs(self):
        """They may not be installed yet, or be there at all."""
        with tempfile.TemporaryDirectory() as programs:
            for name in ("bash", "cat", "dirname", "realpath"):
                os.symlink(shutil.which(name), f"{programs}/{name}")
            for name in ("build", "bundle"):
                done = subprocess.run([f"{programs}/bash", f"image/{name}", "--help"], cwd=REPOSITORY, env={"PATH": programs}, capture_output=True, text=True,
                                      check=False)
                self.assertIn(f"usage: image/{name}", done.stdout, done.stderr)

    def test_an_image_s_packages_come_from_a_mirror_of_debian(self):
        """With any form of sources, without lists, and also on Ubuntu."""
        near = "http://near.example/mirror"
        default = "http://deb.debian.org/debian"
        vendor = "deb http://vendor.example/debian bookworm main\n"
        cases = (
            ("a.list", f"deb {near}-security trixie-security main\ndeb {near}/ trixie main\n", near),
            ("a.list", f"{vendor}deb {near} bookworm main\ndeb {near} bookworm-updates main\n", near),
            ("a.sources", f"Types: deb\nURIs: {near}\nSuites: trixie\nComponents: main\n", near),
            ("a.sources", "Types: deb\nURIs: mirror+file://HERE/mirrors\nSuites: trixie\nComponents: main\n", near),
            ("a.list", f"{vendor}deb http://near.example/ubuntu noble-updates main\n", default),
            ("a.list", "", default),
        )
        if not shutil.which("apt-get"):
            self.skipTest("needs apt")
        for name, sources, wanted in cases:
            with self.subTest(sources), tempfile.TemporaryDirectory() as folder:
                place = pathlib.Path(folder)
                (place / "sources.list.d").mkdir()
                (place / "sources.list.d" / name).write_text(sources.replace("HERE", folder))
                (place / "mirrors").write_text(f"# The nearest.\n{near}\tpriority:1\n")
                (place / "config").write_text("".join(f'Dir::{key} "{folder}";\n' for key in ("Etc", "Cache", "State::Lists")))
                done = library(f'. "{REPOSITORY}/image/lib/options.sh"; APT_CONFIG={folder}/config own_mirror')
                self.assertEqual(done.stdout.decode(), f"{wanted}\n", done.stderr)

    def test_shellcheck_has_nothing_to_say(self):
        """Of any script in the repository."""
        found = list(scripts())
        self.assertGreater(len(found), 10)
        done = subprocess.run(["shellcheck", "--color=never", *map(str, found)], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_what_runs_on_macos_is_in_its_bash(self):
        """Its bash is 3.2; none is here to ask, so the words that it lacks are looked for."""
        for path in [HERE / "flash", HERE / "provision", *sorted((HERE / "lib").glob("*.sh"))]:
            for number, line in enumerate(path.read_text().splitlines(), 1):
                self.assertIsNone(NEWER.search(line), f"{path}:{number}: {line}")
