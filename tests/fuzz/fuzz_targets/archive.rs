//! A fuzz target; the library's module of the same name has the properties.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes| {
    bramble_fuzz::archive::check(bytes);
});
