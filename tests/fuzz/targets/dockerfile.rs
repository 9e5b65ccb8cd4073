//! No Dockerfile or `.dockerignore` causes a panic, a hang or excessive memory use, with any
//! builder. An input is a Dockerfile, and after a NUL byte the `.dockerignore`.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let text = String::from_utf8_lossy(bytes);
    let (dockerfile, dockerignore) = text.split_once('\0').unwrap_or((&text, ""));
    clustersim_containers::build::texts::exercise(dockerfile, dockerignore);
});
