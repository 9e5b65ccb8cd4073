//! Finds the files of a project as Docker Compose does: by their names, with an override beside
//! them.

use super::dotenv::{self, Format};
use super::limits::Budget;
use super::sources::{folder_of, join};

const NAMES: [&str; 4] = ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDES: [&str; 4] =
    ["compose.override.yml", "compose.override.yaml", "docker-compose.override.yml", "docker-compose.override.yaml"];

/// The files that `docker compose up` reads in a folder. None if the folder has no Compose file.
pub fn in_folder(folder: &str, exists: &dyn Fn(&str) -> bool) -> Vec<String> {
    let main = NAMES.iter().map(|name| join(folder, name)).find(|file| exists(file));
    main.map_or_else(Vec::new, |main| with_override(&main, exists))
}

/// The files that `COMPOSE_FILE` lists in `env`, which is the folder's `.env`. They replace
/// those of [`in_folder`].
pub fn listed(folder: &str, env: &[u8]) -> Option<Vec<String>> {
    let mut lookup = |_: &str| None::<String>;
    let variables = dotenv::parse((".env", env), Format::Usual, &mut lookup, &Budget::default()).ok()?;
    let list = variables.get("COMPOSE_FILE").filter(|list| !list.is_empty())?;
    let separator = variables.get("COMPOSE_PATH_SEPARATOR").filter(|text| !text.is_empty()).map_or(":", String::as_str);
    Some(list.split(separator).map(|file| join(folder, file)).collect())
}

/// A file, and the override beside it if the file has one of the names that Docker Compose looks
/// for.
pub fn with_override(file: &str, exists: &dyn Fn(&str) -> bool) -> Vec<String> {
    let has_usual_name = NAMES.contains(&file.rsplit('/').next().unwrap_or(file));
    let beside = OVERRIDES.iter().map(|name| join(folder_of(file), name)).find(|file| exists(file));
    [Some(file.to_owned()), beside.filter(|_| has_usual_name)].into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_has_one_file_and_one_override() {
        let files = |present: &'static [&str]| in_folder("shop", &|file| present.contains(&file));
        assert_eq!(files(&["shop/docker-compose.yml", "shop/compose.yaml"]), ["shop/compose.yaml"]);
        assert_eq!(
            files(&["shop/docker-compose.yml", "shop/docker-compose.override.yml"]),
            ["shop/docker-compose.yml", "shop/docker-compose.override.yml"]
        );
        assert!(files(&["shop/compose.override.yml"]).is_empty());
        assert_eq!(with_override("shop/prod.yml", &|_| true), ["shop/prod.yml"]);
    }

    #[test]
    fn a_variable_can_list_the_files() {
        assert_eq!(listed("shop", b"COMPOSE_FILE=a.yml:b/c.yml\n").unwrap(), ["shop/a.yml", "shop/b/c.yml"]);
        assert_eq!(listed(".", b"COMPOSE_PATH_SEPARATOR=,\nCOMPOSE_FILE=a.yml,b.yml\n").unwrap(), ["a.yml", "b.yml"]);
        assert_eq!(listed("shop", b"A=1\n"), None);
    }
}
