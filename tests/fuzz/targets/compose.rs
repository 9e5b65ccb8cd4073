//! No Compose file causes a panic, a hang or excessive memory use, and the saved form of a project
//! reads back unchanged. An input is a Compose file, and after a NUL byte its `.env`.
#![no_main]

use clustersim_containers::compose::load_texts;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let mut files = bytes.splitn(2, |byte| *byte == 0);
    let Ok(project) = load_texts(files.next().unwrap_or_default(), files.next().unwrap_or_default()) else { return };
    match load_texts(project.resolved.to_string().as_bytes(), b"") {
        Ok(again) => assert_eq!(again.resolved, project.resolved),
        Err(errors) => panic!("the saved project is refused: {}", errors[0]),
    }
});
