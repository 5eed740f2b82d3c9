# shellcheck shell=bash
# The compiler's flags for the boards' programs. cross/Dockerfile repeats them. They can't be in .cargo/config.toml: on an aarch64 machine,
# cargo would apply them to procedural macros too, which must be shared libraries.
#
# crt-static: the program needs no C library on the board.
# relocation-model: position-independent code reaches data through a table that the debug build outgrows.
# force-unwind-tables: the tables are a tenth of the release build, whose panics abort. Functions that can unwind keep theirs.
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUSTFLAGS="-Ctarget-feature=+crt-static -Crelocation-model=static -Cforce-unwind-tables=no"
export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUSTDOCFLAGS="-Ctarget-feature=+crt-static -Crelocation-model=static"
