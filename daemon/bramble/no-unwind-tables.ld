/* A release build aborts at a panic and has no symbols for a backtrace, so its unwind tables are dead weight: a fifth of the program.
 * `-Cforce-unwind-tables=no` is not enough, as LTO brings them back with the standard library's functions. The tables of the C libraries
 * stay: libgcc aborts if it can't unwind its own frames, which it tries when RUST_BACKTRACE is set. */
SECTIONS { /DISCARD/ : { *.rcgu.o(.eh_frame) } } INSERT BEFORE .text;
