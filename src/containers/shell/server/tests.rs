use std::sync::Arc;

use clustersim_objects::images::{File, well_known};

use super::*;
use crate::docker::launch::Mounts;

const ROOT: &str = "/usr/share/nginx/html";

/// A container that runs a script, or else the default command. A path without a text is a mount
/// with known files, and `?` one with unknown files.
fn listener(image: &str, script: &str, paths: &[(&str, &str)]) -> Listener {
    let image = well_known(image).cloned().unwrap_or_default();
    let line = if script.is_empty() { image.command.clone() } else { ["sh", "-c", script].map(str::to_owned).into() };
    let mut context = Context::new("/", &Mounts::default(), []);
    let interior = Arc::make_mut(&mut context.interior);
    let mut files = Files::from_iter(default_page(&image));
    for (path, text) in paths {
        if ["", "?"].contains(text) {
            files.retain(|file, _| !file.starts_with(path));
            interior.mounts.push((path.to_string(), text.is_empty()));
        } else {
            files.insert(path.to_string(), File::new(*text));
        }
    }
    interior.user = image.user_id();
    interior.image = image;
    Listener::rehearse(&context, files, &line)
}

/// The status that another host gets, or 0 for none.
fn status(listener: &Listener, port: u16, path: &str) -> u16 {
    let dial = Dial { port: Some(port), path: Some(path), ..Dial::default() };
    let result = accept(&[listener], dial).and_then(|_| listener.respond(dial));
    result.map_or_else(|rejection| rejection.status().unwrap_or(0), |_| 200)
}

#[test]
fn a_port_that_the_image_does_not_expose_is_doubted() {
    assert_eq!([doubt_about(80, &[]), doubt_about(80, &[3000, 80])], [None, None]);
    assert!(doubt_about(80, &[3000]).unwrap().ends_with("port 80: its image exposes 3000"));
}

#[test]
fn a_known_server_serves_only_the_files_of_its_root() {
    for (paths, asked, expected) in [
        (&[("/usr/share/nginx/html/a/index.html", "text")][..], "/a/", 200),
        (&[], "/", 200),
        (&[], "/50x.html", 200),
        (&[], "/healthz", 404),
        (&[("/usr/share/nginx/key", "text")], "/../key", 404),
        (&[(ROOT, "")], "/", 403),
        (&[(ROOT, "?")], "/healthz", 200),
        (&[("/usr/share/nginx", "?")], "/healthz", 200),
        (&[("/etc/nginx/certs", "?")], "/healthz", 404),
        (&[("/etc/nginx/conf.d", "?")], "/healthz", 200),
    ] {
        assert_eq!(status(&listener("nginx", "", paths), 80, asked), expected, "{paths:?} {asked}");
    }
    assert_eq!(status(&listener("httpd", "", &[("/usr/local/apache2/htdocs", "")]), 80, "/"), 200);
    assert_eq!(["tomcat", "tomcat:8.0"].map(|image| status(&listener(image, "", &[]), 8080, "/")), [404, 200]);
    assert_eq!(status(&listener("shop/web", "python -m http.server", &[]), 8000, "/own"), 200);
}

#[test]
fn the_configuration_of_nginx_decides_its_ports() {
    for (site, expected) in [
        ("server { listen 81; root /usr/share/nginx/html; }", [0, 404]),
        ("server { listen 81; # listen 80;\n location /a { return 200 '{}'; } }", [0, 200]),
        ("server { listen 127.0.0.1:81; } server { listen [::]:80; }", [200, 0]),
        ("server { listen 81; include other; }", [200, 200]),
        ("server { root /srv; try_files $uri /; }", [200, 200]),
        ("# nothing", [0, 0]),
    ] {
        let nginx = listener("nginx", "", &[("/etc/nginx/conf.d/default.conf", site)]);
        assert_eq!([80, 81].map(|port| status(&nginx, port, "/a")), expected, "{site}");
    }
}

#[test]
fn options_move_a_port_and_other_programs_may_open_any() {
    for (image, script, expected) in [
        ("redis", "", [true, false]),
        ("redis", "redis-server --port 7000", [false, true]),
        ("redis", "exec redis-server --bind 127.0.0.1", [false, false]),
        ("redis", "redis-server --bind 127.0.0.1 10.0.0.1", [true, false]),
        ("redis", "redis-server /etc/redis.conf", [true, true]),
        ("redis", "redis-server & exporter", [true, true]),
        ("redis", "exporter & redis-server", [true, true]),
        ("redis", "cp /usr/a /etc/b; redis-server", [true, true]),
        ("postgres", "export PGPORT=7000; postgres", [false, true]),
        ("postgres", "postgres -c port=7000", [false, true]),
        ("postgres", "postgres -Fcport=7000", [false, true]),
        ("redis", "redis-server --PORT 7000", [false, true]),
        ("memcached", "memcached -vp 7000", [false, true]),
        ("python", "python3 -m http.server --bind=localhost 7000", [false, false]),
        ("busybox", "httpd -fp 7000", [false, true]),
    ] {
        let own = listener(image, script, &[]);
        let is_open = |port| accept(&[&own], Dial::new(Some(port), false, None)).is_ok();
        assert_eq!([6379, 7000].map(is_open), expected, "{script}");
    }
    assert_eq!(status(&listener("redis", "", &[]), 6379, "/"), 0);
}

#[test]
fn a_server_ends_its_container_only_as_the_last_command() {
    for (image, script, expected) in [
        ("nginx", "echo a && nginx", Some(StartFailure::Background)),
        ("nginx", "nginx -g 'daemon off;'", None),
        ("nginx", "nginx -g 'daemon  \"off\";'", None),
        ("redis", "redis-server --daemonize YES", Some(StartFailure::Background)),
        ("memcached", "memcached -vd", Some(StartFailure::Background)),
        ("memcached", "memcached -uadmin", None),
        ("nginx", "nginx && sleep 99", None),
        ("nginx", "nginx -t", None),
        ("nginx", "echo 'daemon off;' >>/etc/nginx/nginx.conf; nginx", None),
        ("httpd", "httpd -D FOREGROUND", None),
        ("busybox", "httpd -p 80", Some(StartFailure::Background)),
        ("postgres", "postgres", Some(StartFailure::AsRoot)),
    ] {
        assert_eq!(listener(image, script, &[]).start_failure(&[], None), expected, "{script}");
    }
}

#[test]
fn nginx_opens_its_port_before_it_goes_into_the_background_and_redis_after() {
    let rival = listener("redis", "redis-server --port 80", &[]);
    let failure = |image, script| listener(image, script, &[]).start_failure(&[&rival], None);
    assert_eq!(failure("nginx", "nginx"), Some(StartFailure::PortInUse { port: 80 }));
    assert_eq!(failure("redis", "redis-server --port 80 --daemonize yes"), Some(StartFailure::Background));
}

#[test]
fn a_database_depends_on_its_entrypoint() {
    let data = [("/var/lib/mysql", "?")];
    let no_data = Some(StartFailure::NoData { folder: "/var/lib/mysql".to_owned() });
    for (image, script, paths, expected) in [
        ("mariadb", "mariadbd", &data[..], Some(StartFailure::AsRoot)),
        ("mariadb", "mariadbd --user=mysql", &data, None),
        ("mysql", "mysqld --user=mysql", &data, None),
        ("mysql", "mysqld --user=mysql", &[], no_data),
    ] {
        assert_eq!(listener(image, script, paths).start_failure(&[], None), expected, "{script}");
    }
    let scripts = ["", "mongod --bind_ip_all", "mongod --bind_ip 0.0.0.0", "mongod"];
    assert_eq!(scripts.map(|script| status(&listener("mongo", script, &[]), 27017, "/")), [200, 200, 200, 0]);
}

#[test]
fn postgres_18_refuses_the_mount_of_earlier_versions() {
    let fails = |image, mount| listener(image, "", &[(mount, "?")]).start_failure(&[], None).is_some();
    assert!(fails("postgres:18-alpine", "/var/lib/postgresql/data"));
    assert!(!fails("postgres:18", "/var/lib/postgresql") && !fails("postgres:17", "/var/lib/postgresql/data"));
}

#[test]
fn each_server_of_the_table_starts_within_its_idle_memory() {
    for name in clustersim_objects::images::well_known_names() {
        let image = well_known(name).unwrap();
        let Some(server) = &image.server else { continue };
        let own = listener(name, "", &[]);
        assert!(own.is_main && server.listens.iter().all(|port| image.ports.contains(port)), "{name}");
        assert_eq!(own.start_failure(&[], image.memory).is_some(), server.needs_file.is_some(), "{name}");
    }
}

#[test]
fn only_the_serving_command_of_an_image_is_a_known_server() {
    for (image, line, expected) in [
        ("redis", "redis-server --appendonly yes", true),
        ("python", "python -m http.server", true),
        ("redis", "redis-cli ping", false),
        ("nginx", "nginx -T", false),
        ("caddy", "caddy version", false),
    ] {
        let words = Vec::from_iter(line.split(' ').map(str::to_owned));
        let image = well_known(image).unwrap();
        assert_eq!(is_known_server(image, &words), expected, "{line}");
    }
}

#[test]
fn nginx_refuses_a_directive_that_both_its_option_and_its_file_have() {
    let main = "/etc/nginx/nginx.conf";
    for (script, file, expected) in [
        ("", Some("daemon off; events {}"), Some("daemon")),
        ("", Some("daemon off; include /etc/nginx/sites/*;"), Some("daemon")),
        ("", Some("pid /dev/shm/pid; events {}"), None),
        ("nginx", Some("daemon off; events {}"), None),
        ("nginx -g 'pid /dev/shm/pid; daemon off;'", None, Some("pid")),
        ("nginx -g 'pid /dev/shm/pid; daemon off;'", Some("events {}"), None),
    ] {
        let failure = listener("nginx", script, file.map(|text| (main, text)).as_slice()).start_failure(&[], None);
        assert_eq!(failure, expected.map(|name| StartFailure::Repeated { directive: name.to_owned() }), "{script}");
    }
}

#[test]
fn a_probe_is_assumed_if_its_port_or_its_file_is_not_known() {
    let site = "/etc/nginx/conf.d/default.conf";
    for (paths, port, path, expected) in [
        (&[][..], 80, Some("/"), false),
        (&[], 80, Some("/healthz"), false),
        (&[], 81, None, false),
        (&[("/etc/nginx/conf.d", "?")], 81, None, true),
        (&[(ROOT, "?")], 80, None, false),
        (&[(ROOT, "?")], 80, Some("/"), true),
        (&[(site, "server { listen 80; location /a { return 200; } }")], 80, Some("/b"), true),
    ] {
        let dial = Dial { port: Some(port), path, ..Dial::default() };
        assert_eq!(listener("nginx", "", paths).assumes(dial), expected, "{paths:?} {port} {path:?}");
    }
}
