"""What the initramfs decides (image/initramfs): which disk is the card, which slot runs, and which one takes over when a root is damaged."""

import hashlib
import pathlib
import subprocess
import tempfile
import unittest

from place import sh

SCRIPTS = pathlib.Path(__file__).resolve().parent.parent.parent / "image/initramfs/lib"
# The firmware's word, the command line, the roots that can be read and the slots' command lines are the test's.
BOARD = """
. "$LIB/say.sh"; . "$LIB/disk.sh"; . "$LIB/root.sh"
cat() { echo "bramble.hash=$HASH bramble.hash-offset=4096 bramble.disk=b7a3b1e0"; }
cell() { case $1 in */partition) echo "$TOLD" ;; */tryboot) echo "$TRY" ;; esac; }
say() { echo "$*"; }
note() { :; }
mkdir() { :; }
give_up() { echo "gives up: $*"; exit; }
restart_after() { exit; }
make_usual() { echo "usual from now on: $1"; }
has_hash() { case " $ROOTS " in *" $1=$2 "*) ;; *) return 1 ;; esac; }
open_slot() { has_hash "$@" || { [ "$TRY" = 0 ] && return 1; echo "the kernel restarts: slot $1 has another root"; exit; }; }
slot_words() { for one in $BOOTS; do [ "${one%%=*}" != "$1" ] || echo "${one#*=} 4096"; done; }
disk=card
read_orders
check_orders
open_root || leave_slot
echo "runs $slot"
"""
HASHES = """
. "$LIB/root.sh"
part() { echo "$FOLDER/$2"; }
for number in 5 6; do has_hash $number "$HASH" 8192 && echo "$number"; done
"""
DISKS = """
. "$LIB/disk.sh"
part() { echo "$FOLDER/$1.$2"; }
id_of() { od -A n -t x4 -j 440 -N 4 "$FOLDER/$1" | tr -d " "; }
disks() { echo "other card"; }
sleep() { :; }
load_drivers() { :; }
# No disk has moved; image/test-move has those that have.
find_old_disk() { old_disk=; }; is_successor() { false; }
disk_id=b7a3b1e0 boot_mode=1
find_disk && echo "$disk"
"""
NOTES = """
. "$LIB/../../files/usr/lib/bramble/status.sh"; . "$LIB/note.sh"
status_folder=$FOLDER/card status_run=$FOLDER
mkdir "$status_folder" && status_of_new_card >"$status_folder/status.txt"
dd() { command dd "$@" && echo written; }
dmesg() { :; }
"""
CRASH = """
modprobe() { :; }; mount() { :; }; umount() { :; }
pstore=$FOLDER
printf '%s\\n' '<4>[ 9.1] x29: 68756e7465723232' '<0>[ 9.2] Kernel panic - not syncing: Oops' >"$pstore/dmesg-ramoops-0"
"""


def said(script, **settings):
    """The lines that the initramfs's shell says."""
    done = subprocess.run(["sh", "-c", script], env={"PATH": "/usr/bin:/bin", "LIB": str(SCRIPTS), **settings}, capture_output=True, text=True, check=False)
    return done.stdout.splitlines() + done.stderr.splitlines()


class Starts(unittest.TestCase):
    """Slot A has the root `aa`, slot B `bb`, if not said otherwise."""

    def start(self, told, own, roots, boots="2=aa 3=bb", tried="0"):
        """A start of the kernel with the root `own`."""
        return said(BOARD, TOLD=told, HASH=own, ROOTS=roots, BOOTS=boots, TRY=tried)

    def test_the_slot_that_the_firmware_tells_runs(self):
        """2 and 3 are slots."""
        self.assertEqual(self.start("2", "aa", "5=aa 6=bb"), ["runs a"])
        self.assertEqual(self.start("3", "bb", "5=aa 6=bb"), ["runs b"])

    def test_a_firmware_that_tells_nothing_leaves_it_to_the_hash(self):
        """A Pi 5's of before May 2024 says 0; others nothing."""
        for told in ("", "0"):
            self.assertEqual(self.start(told, "aa", "5=aa 6=bb"), ["runs a"])
            self.assertEqual(self.start(told, "bb", "5=aa 6=bb", tried="1"), ["runs b"])

    def test_a_root_is_known_by_the_first_block_of_its_tree(self):
        """Behind two blocks of contents and the tree's own head."""
        with tempfile.TemporaryDirectory() as place:
            for number, tree in (("5", b"a"), ("6", b"b")):
                (pathlib.Path(place) / number).write_bytes(bytes(3 * 4096) + 4096 * tree + bytes(4096))
            for number, tree in (("5", b"a"), ("6", b"b")):
                self.assertEqual(said(HASHES, FOLDER=place, HASH=hashlib.sha256(4096 * tree).hexdigest()), [number])

    def test_the_other_slot_takes_over_from_a_damaged_root(self):
        """Whatever the firmware tells."""
        for told in ("2", "", "0"):
            self.assertEqual(self.start(told, "aa", "6=bb")[1:], ["the other slot can be read: starting it from now on", "usual from now on: 3"])
        for told in ("3", "", "0"):
            self.assertEqual(self.start(told, "bb", "5=aa")[1:], ["the other slot can be read: starting it from now on", "usual from now on: 2"])

    def test_a_new_card_starts_from_either_boot_partition(self):
        """Both hold slot A's system; root B was never written. An old EEPROM takes the second."""
        self.assertEqual(self.start("2", "aa", "5=aa", "2=aa 3=aa"), ["runs a"])
        self.assertEqual(self.start("3", "aa", "5=aa", "2=aa 3=aa"), ["the root of slot b cannot be read: using the same root in the other slot", "runs b"])
        self.assertTrue(self.start("2", "aa", "", "2=aa 3=aa")[-1].startswith("gives up"))

    def test_a_card_is_found_by_its_id_and_else_by_its_look(self):
        """Windows gives a disk a new id where two have the same."""
        with tempfile.TemporaryDirectory() as place:
            folder = pathlib.Path(place)
            for name, label in (("other", "PHOTOS"), ("card", "BRAMBLE")):
                # As image/lib/boot.sh makes it.
                sh("mkfs.vfat", "-F", "32", "-s", "1", "-n", label, "-C", str(folder / f"{name}.1"), "65536")
                (folder / f"{name}.7").touch()
                (folder / name).write_bytes(bytes(1 << 20))
                sh("sfdisk", "--quiet", str(folder / name), input=b"label: dos\nlabel-id: 0x12345678\n")
            self.assertEqual(said(DISKS, FOLDER=place), ["card"])
            sh("sfdisk", "--quiet", "--disk-id", str(folder / "other"), "0xb7a3b1e0")
            self.assertEqual(said(DISKS, FOLDER=place), ["other"])


class StatusFile(unittest.TestCase):
    """The rules of image/files/usr/lib/bramble/status.sh, with a folder as the card. `cargo lab image --only status` has the real FAT."""

    def notes(self, script):
        """Runs a script on a new card. Returns what it says, and the card's file."""
        with tempfile.TemporaryDirectory() as place:
            lines = said(NOTES + script, FOLDER=place)
            return lines, (pathlib.Path(place) / "card/status.txt").read_bytes()

    def test_only_a_new_note_is_written(self):
        """Its details don't count."""
        lines, status = self.notes('write_status a "b\nc" d; status_details() { echo other; }; write_status a "b\nc" d; write_status a b d')
        self.assertEqual(lines, ["written", "written"])
        self.assertIn(b"Problem:    b\nWhat to do: d\nother\n", status)

    def test_the_file_keeps_its_length(self):
        """Also with too much text, which is cut after a whole line and loses its control characters."""
        _, status = self.notes("status_details() { echo; yes 'ä\x1b[2J' | head -n 2000; }; write_status a b c")
        self.assertEqual(len(status), 4096)
        self.assertTrue(status.decode().rstrip().endswith("\nä[2J"))
        self.assertEqual(len(self.notes("")[1]), 4096)

    def test_a_flapping_failure_is_written_twelve_times_a_day(self):
        """Later notes fail, so that the daemon retries."""
        lines, _ = self.notes("for number in $(seq 13); do write_status a $number c 2>/dev/null || echo refused; done")
        self.assertEqual(lines, 12 * ["written"] + ["refused"])

    def test_the_initramfs_notes_only_a_first_start_and_a_crash(self):
        """A panic's registers stay off the card."""
        lines, status = self.notes("note_start; note_start")
        self.assertEqual(lines, ["written"])
        self.assertIn(b"the kernel has started", status)
        lines, status = self.notes(CRASH + "note_start; read_crash; note_start")
        self.assertEqual(lines, ["written", "written"])
        self.assertIn(b"the kernel crashed", status)
        self.assertIn(b"Kernel panic - not syncing: Oops", status)
        self.assertNotIn(b"x29", status)
