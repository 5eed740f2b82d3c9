"""What cross/build does on machines without an emulator, where `cross` has built in a container, and without Rust; and where cross/setup can
put its toolchain."""

import pathlib
import shutil
import struct
import subprocess
import tempfile
import unittest

REPOSITORY = pathlib.Path(__file__).resolve().parent.parent.parent
TOOLS = ("bash", "env", "dirname", "realpath", "grep", "wc", "mkdir", "cp", "cat")
UNAME = "[[ $1 == -m ]] && echo x86_64 || echo Linux"
CROSS = """
mkdir -p "$CARGO_TARGET_DIR/aarch64-unknown-linux-gnu/release"
cp "$(dirname "$0")/../program" "$CARGO_TARGET_DIR/aarch64-unknown-linux-gnu/release/bramble"
"""
MICROMAMBA = """
while [[ $1 != --prefix ]]; do shift; done
mkdir -p "$2/bin" "$2/conda-meta"
touch "$2/conda-meta/rust-std-aarch64-unknown-linux-gnu-999.0.0-0.json"
echo '#!/bin/sh' >"$2/bin/rustc"
chmod +x "$2/bin/rustc"
"""
FETCH_QEMU = """#!/usr/bin/env bash
mkdir -p "${1%/*}"
printf '#!/bin/sh\\necho ok aarch64\\n' >"$1"
chmod +x "$1"
"""


def programs(folder, tools, stand_ins):
    """A folder with these of the machine's own programs, and scripts in place of others."""
    folder.mkdir()
    for name in tools:
        (folder / name).symlink_to(shutil.which(name))
    for name, text in stand_ins.items():
        (folder / name).write_text(f"#!/usr/bin/env bash\n{text}\n")
        (folder / name).chmod(0o755)


def static_program():
    """An ELF file for aarch64 with one segment, which is loaded."""
    ident = b"\x7fELF\x02\x01\x01" + bytes(9)
    header = ident + struct.pack("<HHIQQQIHHHHHH", 2, 183, 1, 0, 64, 0, 0, 64, 56, 1, 64, 0, 0)
    return header + struct.pack("<IIQQQQQQ", 1, 5, 0, 0, 0, 120, 120, 4096)


class Cross(unittest.TestCase):
    """Machines that lack something."""

    def test_a_machine_without_emulator_gets_its_program(self):
        """By a `cross` that has built, with readelf and without."""
        for tools in (TOOLS, (*TOOLS, "readelf")):
            with self.subTest(tools), tempfile.TemporaryDirectory() as folder:
                place = pathlib.Path(folder)
                shutil.copytree(REPOSITORY / "cross", place / "cross")
                (place / "program").write_bytes(static_program())
                programs(place / "bin", tools, {"cross": CROSS, "docker": "", "uname": UNAME})
                done = subprocess.run([str(place / "cross/build")], env={"PATH": str(place / "bin")}, capture_output=True, text=True, check=False)
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertIn("was not run", done.stderr)
                self.assertIn("static, 120 bytes", done.stdout)

    def test_a_machine_without_rust_is_told_so(self):
        """Before anything is installed."""
        with tempfile.TemporaryDirectory() as folder:
            for name in ("bash", "env", "dirname", "realpath", "uname"):
                (pathlib.Path(folder) / name).symlink_to(shutil.which(name))
            done = subprocess.run([str(REPOSITORY / "cross/build")], env={"PATH": folder}, capture_output=True, text=True, check=False)
            self.assertEqual((done.returncode, done.stdout), (1, ""))
            self.assertIn("install Rust", done.stderr)

    def test_a_missing_cross_or_engine_is_one_line(self):
        """The line says what to install."""
        for stand_ins, advice in (({"docker": ""}, "cargo install cross"), ({"cross": "", "docker": "exit 1"}, "install Docker or Podman")):
            with self.subTest(advice), tempfile.TemporaryDirectory() as folder:
                programs(pathlib.Path(folder) / "bin", TOOLS, stand_ins)
                done = subprocess.run([str(REPOSITORY / "cross/test")], env={"PATH": f"{folder}/bin", "CROSS_WAY": "cross"},
                                      capture_output=True, text=True, check=False)
                self.assertEqual((done.returncode, len(done.stderr.splitlines())), (1, 1), done.stderr)
                self.assertIn(advice, done.stderr)

    def test_a_toolchain_can_be_in_a_folder_with_a_blank(self):
        """Its `env` names its compiler."""
        with tempfile.TemporaryDirectory(prefix="bramble cross ") as folder:
            place = pathlib.Path(folder).resolve()
            programs(place / "bin", (*TOOLS, "chmod", "head", "mktemp", "mv", "rm", "sed", "sort", "touch"),
                     {"dpkg-query": "echo installed", "micromamba": MICROMAMBA, "uname": UNAME})
            shutil.copytree(REPOSITORY / "cross", place / "cross")
            shutil.copy(REPOSITORY / "Cargo.toml", place)
            (place / "cross/fetch-qemu").write_text(FETCH_QEMU)
            done = subprocess.run([str(place / "cross/setup"), str(place / "toolchain")], env={"PATH": str(place / "bin")},
                                  capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 0, done.stderr)
            named = subprocess.run(["bash", "-c", '. "$1" && echo "$RUSTC"', "-", str(place / "toolchain/env")], capture_output=True, text=True, check=False)
            self.assertEqual(named.stdout, f"{place}/toolchain/bin/rustc\n", named.stderr)
