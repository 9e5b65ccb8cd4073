//! No `.env` causes a panic, a hang or excessive memory use, whether it sets the variables of a
//! Compose file or is its `env_file`.
#![no_main]

const COMPOSE: &str = r#"
services:
  web:
    image: "web:${A:-1}"
    command: "${B-serve} $C"
    ports: ["${D:-80}:80"]
    env_file: [.env, {path: .env, format: raw}]
"#;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Err(errors) = clustersim_containers::compose::load_texts(COMPOSE.as_bytes(), bytes) {
        assert!(!errors.is_empty(), "a rejected input has errors");
    }
});
