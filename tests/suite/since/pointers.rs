//! `--since` in a repository of Flux and Argo CD, with the files of `tests/whatif/gitops`.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::mpsc::{Receiver, channel};

use serde_json::json;
use sha2::{Digest, Sha256};

use super::Repository;

const ALL: [&str; 3] = ["--since=HEAD", ".", "--accept=program:*"];
const PROD: &str = "clusters/prod/web.yaml";
const OCI_MANIFEST: &str = "application/vnd.oci.image.manifest.v1+json";
const TEAMS: &str = "argo/teams.yaml";

fn fleet(renderers: &[&str]) -> Repository {
    let repository = Repository::of("tests/whatif/gitops", renderers);
    repository.shell("git remote add origin git@git.example:fork/fleet");
    repository
}

impl Repository {
    /// Asks about one edit, and takes it back.
    #[track_caller]
    fn try_edit(&self, [file, old, new]: [&str; 3], options: &[&str], status: i32, words: &[&str]) {
        self.edit(file, old, new);
        self.expect(&[&ALL, options].concat(), status, words);
        self.shell("git checkout -q .");
    }
}

#[test]
fn a_kustomization_of_flux_is_followed_with_its_variables_and_neighbours() {
    let repository = fleet(&[]);
    for (edit, status, words) in [
        (["clusters/prod/sync.yaml", "\"3\"", "\"4\""], 0, "shop/web: 1 pod added"),
        (["clusters/prod/sync.yaml", "\"3\"", "many"], 1, "spec.replicas"),
        (["apps/settings/login.yaml", "password", "pass"], 1, "needs the key password"),
        (["apps/web/web.yaml", "{replicas}", "{replica}"], 4, "nothing defines it"),
        ([PROD, "10m", "5m"], 0, "Application/argocd/vendor"),
        ([PROD, "name: settings", "name: setings"], 4, "waits for the Kustomization flux-system/setings"),
        (
            ["clusters/prod/sync.yaml", "name: settings", "name: base"],
            4,
            "waits for the Kustomization flux-system/settings",
        ),
        ([PROD, "postBuild", "postbuild"], 1, "spec.replicas"),
        ([PROD, "apps/web", "apps/wbe"], 1, "no folder apps/wbe"),
        (["clusters/prod/sync.yaml", "branch: main", "branch: next"], 4, "its repository or branch has changed"),
    ] {
        repository.try_edit(edit, &[], status, &[words]);
    }
}

#[test]
fn each_cluster_has_its_answer_and_the_same_seed_gives_the_same_bytes() {
    let repository = fleet(&[]);
    repository.edit("apps/web/web.yaml", "web:1", "web:2");
    let words = ["clusters/prod", "shop/web: 3 pods replaced", "clusters/staging", "shop/web: 2 pods replaced"];
    assert_eq!(repository.expect(&ALL, 0, &words), repository.expect(&ALL, 0, &["otherClusters"]));
    repository.expect(&["--since=HEAD", ".", "--each=node"], 2, &["several clusters"]);
    let (answer, _) = repository.expect(&["--since=HEAD", "clusters/prod"], 0, &words[..2]);
    assert!(answer["otherClusters"].is_null());
}

#[test]
fn the_objects_of_a_removed_pointer_go_if_it_prunes() {
    let repository = fleet(&[]);
    for (prunes, status, words) in [("true ", 1, "shop/web is deleted"), ("false", 0, "nothing prunes")] {
        repository.edit(PROD, "true", prunes);
        repository.commit();
        fs::remove_file(repository.file(PROD)).unwrap();
        repository.expect(&ALL, status, &[words]);
        repository.shell("git checkout -q .");
    }
}

#[test]
fn application_sets_of_folders_and_lists_are_followed() {
    let repository = fleet(&[]);
    let site = "teams/blog/site.yaml";
    repository.try_edit([site, "site:1", "site:2"], &[], 0, &["blog/site: 2 pods replaced"]);
    repository.try_edit([TEAMS, "teams/*", "team/*"], &[], 1, &["blog/site is deleted"]);
    repository.try_edit(["argo/vendor.yaml", "v1.0", "v2.0"], &[], 4, &["it is in another repository"]);
    repository.try_edit(["argo/vendor.yaml", "v1.0", "v2.0"], &["--accept=custom-resource:Application"], 0, &[]);
    repository.try_edit([TEAMS, "in-cluster", "other"], &[], 4, &["its cluster has changed"]);
    repository.try_edit([TEAMS, "source:", "project: tema\n      source:"], &[], 4, &["the AppProject tema"]);
    repository.write("teams/wiki/site.yaml", &fs::read_to_string(repository.file(site)).unwrap());
    repository.expect(&ALL, 0, &["wiki/site: 2 pods added"]);
    repository.commit();

    repository.edit(TEAMS, "{{path.basename}}", "{{ .path.basename | lower }}");
    repository.edit(TEAMS, "{{path}}", "{{ .path.path }}");
    let list =
        "goTemplate: true\n  generators:\n    - list: { elements: [{ path: { path: teams/blog, basename: News } }] }";
    repository.try_edit([TEAMS, "generators:", list], &[], 0, &["news/site: 2 pods added"]);

    repository.edit(TEAMS, "generators:", "generators:\n    - clusters: {}");
    repository.commit();
    repository.try_edit([site, "site:1", "site:2"], &[], 4, &["its generator with clusters is not followed"]);
}

#[test]
fn a_skipped_application_set_is_touched_only_by_the_files_of_values_that_it_may_read() {
    let repository = fleet(&[]);
    let set = "{ apiVersion: argoproj.io/v1alpha1, kind: ApplicationSet, metadata: { name: agents, namespace: argocd },
        spec: { generators: [{ clusters: {} }], template: { metadata: { name: 'agent-{{name}}' }, spec: { sources: [
        { repoURL: 'https://charts.example', chart: agent, helm: { valueFiles: ['$own/teams/{{name}}/agent.txt'] } },
        { repoURL: 'https://git.example/team/fleet.git', ref: own } ] } } } }";
    repository.write("argo/agents.yaml", set);
    repository.write("teams/blog/agent.txt", "level: 1");
    repository.commit();
    repository.try_edit(["teams/blog/site.yaml", "site:1", "site:2"], &[], 0, &["blog/site: 2 pods replaced"]);
    repository.try_edit(["teams/blog/agent.txt", "1", "2"], &[], 4, &["ApplicationSet/argocd/agents was skipped"]);
}

#[test]
fn an_application_set_has_an_application_for_each_declared_cluster() {
    let repository = fleet(&[]);
    let cluster = |name: &str, stage: &str| {
        let labels = format!("{{ argocd.argoproj.io/secret-type: cluster, stage: {stage} }}");
        format!(
            "---\napiVersion: v1\nkind: Secret\nmetadata: {{ name: {name}, namespace: argocd, labels: {labels} }}\n\
             stringData: {{ name: {name}, server: 'https://{name}.example' }}\n"
        )
    };
    repository.write("argo/clusters.yaml", &(cluster("blog", "prod") + &cluster("wiki", "test")));
    let of_folders = r#"git: { repoURL: "https://git.example/team/fleet.git", directories: [{ path: teams/* }] }"#;
    repository.edit(TEAMS, of_folders, "clusters: { selector: { matchLabels: { stage: prod } } }");
    repository.edit(TEAMS, "{{path.basename}}", "{{name}}");
    repository.edit(TEAMS, "{{path}}", "teams/{{name}}");
    repository.commit();

    let site = "teams/blog/site.yaml";
    repository.try_edit([site, "site:1", "site:2"], &[], 0, &["blog/site: 2 pods replaced", "knows only the clusters"]);
    repository.try_edit(["argo/clusters.yaml", "stage: test", "stage: prod"], &[], 1, &["teams/wiki"]);
}

#[test]
fn an_artifact_with_the_folders_of_this_repository_is_followed() {
    let repository = fleet(&[]);
    repository.edit(PROD, "GitRepository", "OCIRepository");
    repository.commit();
    let words = ["shop/web: 3 pods replaced", "is made from this repository"];
    repository.try_edit(["apps/web/web.yaml", "web:1", "web:2"], &[], 0, &words);
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn a_file_that_no_kustomization_lists_is_not_deployed() {
    let repository = fleet(&["kustomize"]);
    let (file, secret) =
        ("teams/blog/kustomization.yaml", "apiVersion: v1\nkind: Secret\nmetadata: { name: a }\nsops: {}\n");
    repository.write(file, "resources: [site.yaml]");
    repository.commit();
    repository.write("teams/blog/a.yaml", secret);
    repository.expect(&ALL, 4, &["no kustomization that is deployed lists it"]);
    repository.write("teams/blog/ksops.yaml", "apiVersion: viaduct.ai/v1\nkind: ksops\nfiles: [a.yaml]\n");
    repository.try_edit([file, "]", "]\ngenerators: [ksops.yaml]"], &[], 0, &["Secret blog/a created"]);
    repository.try_edit([file, "site.yaml", "a.yaml"], &[], 1, &["blog/site is deleted"]);
}

/// Serves two versions of the chart. Returns the address, and the paths that are asked for.
fn serve_charts(repository: &Repository) -> (String, Receiver<String>) {
    repository.shell(
        "for v in 1.0.0 2.0.0; do helm package charts/api --version $v -d ~/served; done; helm repo index ~/served",
    );
    serve_files(repository)
}

/// Serves the folder `served` beside the repository, also as the files of an OCI registry.
fn serve_files(repository: &Repository) -> (String, Receiver<String>) {
    let (listener, folder) = (TcpListener::bind("127.0.0.1:0").unwrap(), repository.beside("served"));
    let (address, (sender, asked)) = (format!("http://{}", listener.local_addr().unwrap()), channel());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            // Helm tries TLS first.
            let mut first = [0];
            if stream.peek(&mut first).is_err() || !first[0].is_ascii_uppercase() {
                _ = stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n");
                continue;
            }
            let head =
                Vec::from_iter(BufReader::new(&stream).lines().map_while(Result::ok).take_while(|it| !it.is_empty()));
            let path = head[0].split(' ').nth(1).unwrap();
            sender.send(path.to_owned()).unwrap();
            let body = fs::read(folder.join(&path[1..])).unwrap_or_default();
            let status = if body.is_empty() { "404 Not Found" } else { "200 OK" };
            let of_registry = format!("Content-Type: {OCI_MANIFEST}\r\nDocker-Content-Digest: {}", digest(&body));
            write!(
                stream,
                "HTTP/1.1 {status}\r\n{of_registry}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n",
                body.len()
            )
            .unwrap();
            if head[0].starts_with("GET") {
                stream.write_all(&body).unwrap();
            }
        }
    });
    (address, asked)
}

fn digest(bytes: &[u8]) -> String {
    format!("sha256:{}", String::from_iter(Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}"))))
}

/// Stores a served version of the chart as `charts/api` of the registry. Returns its digest.
fn push_chart(repository: &Repository, version: &str) -> String {
    let store = |name: String, bytes: &[u8]| {
        let file = repository.beside("served/v2/charts/api").join(name);
        fs::create_dir_all(file.parent().unwrap()).and_then(|()| fs::write(file, bytes)).unwrap();
    };
    let blob = |kind: &str, bytes: &[u8]| {
        store(format!("blobs/{}", digest(bytes)), bytes);
        json!({ "mediaType": format!("application/vnd.cncf.helm.{kind}"), "digest": digest(bytes), "size": bytes.len() })
    };
    let config = blob("config.v1+json", json!({ "name": "api", "version": version }).to_string().as_bytes());
    let chart =
        blob("chart.content.v1.tar+gzip", &fs::read(repository.beside(&format!("served/api-{version}.tgz"))).unwrap());
    let manifest =
        json!({ "schemaVersion": 2, "mediaType": OCI_MANIFEST, "config": config, "layers": [chart] }).to_string();
    let own = digest(manifest.as_bytes());
    for reference in [version, &own] {
        store(format!("manifests/{reference}"), manifest.as_bytes());
    }
    store("tags/list".to_owned(), br#"{ "tags": ["1.0.0", "2.0.0"] }"#);
    own
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn a_chart_comes_from_an_oci_registry_by_tag_range_or_digest() {
    for way in 0..4 {
        let repository = fleet(&["helm", "kustomize"]);
        let (address, asked) = serve_charts(&repository);
        let [_, newest] = ["1.0.0", "2.0.0"].map(|version| push_chart(&repository, version));
        let registry = address.replace("http", "oci") + "/charts";
        let [(flux, release), (argo, application), kustomization] = releases(&registry);
        let by_reference = format!(
            "apiVersion: source.toolkit.fluxcd.io/v1\nkind: OCIRepository\nmetadata: {{ name: api, namespace: shop }}\n\
             spec: {{ url: '{registry}/api', ref: {{ tag: 1.0.0 }} }}\n---\n\
             apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{ name: api, namespace: shop }}\n\
             spec: {{ values: {{ replicas: 3 }}, chartRef: {{ kind: OCIRepository, name: api }} }}\n"
        );
        let ways = [
            (flux, release.replace("url:", "type: oci, url:"), "2.x".to_owned()),
            (flux, by_reference, format!("1.0.0, digest: '{newest}'")),
            (argo, application.replace("oci://", ""), "2.*".to_owned()),
            (kustomization.0, kustomization.1, "^2".to_owned()),
        ];
        let (file, text, other_form) = &ways[way];
        repository.write(file, text);
        repository.commit();
        repository.try_edit([file, "1.0.0", "2.0.0"], &[], 4, &[&format!("--allow-source {registry}")]);
        assert_eq!(asked.try_iter().count(), 0, "{text}");
        let known = ["--allow-source=known"];
        for version in ["2.0.0", other_form] {
            repository.try_edit([file, "1.0.0", version], &known, 0, &["shop/api: 3 pods replaced"]);
        }
        repository.try_edit([file, "1.0.0", "3.0.0"], &known, 4, &["gets no api 3.0.0"]);
    }
}

/// The ways to name a chart of a repository: a file and its text.
fn releases(address: &str) -> [(&'static str, String); 3] {
    let flux = format!(
        "apiVersion: source.toolkit.fluxcd.io/v1\nkind: HelmRepository\nmetadata: {{ name: charts, namespace: shop }}\n\
         spec: {{ url: '{address}' }}\n---\n\
         apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{ name: api, namespace: shop }}\n\
         spec: {{ values: {{ replicas: 3 }}, chart: {{ spec: \
         {{ chart: api, version: 1.0.0, sourceRef: {{ kind: HelmRepository, name: charts }} }} }} }}\n"
    );
    let argo = format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{ name: api }}\n\
         spec: {{ destination: {{ namespace: shop }}, source: \
         {{ repoURL: '{address}', chart: api, targetRevision: 1.0.0, helm: {{ values: 'replicas: 3' }} }} }}\n"
    );
    let kustomize = format!(
        "helmCharts: [{{ repo: '{address}', name: api, version: 1.0.0, releaseName: api, valuesInline: {{ replicas: 3 }} }}]"
    );
    [("clusters/prod/api.yaml", flux), ("argo/api.yaml", argo), ("teams/shop/kustomization.yaml", kustomize)]
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn a_chart_is_fetched_only_if_the_change_reaches_it_and_its_repository_is_allowed() {
    for way in 0..3 {
        let repository = fleet(&["helm", "kustomize"]);
        let ((address, asked), (other, asked_other)) = (serve_charts(&repository), serve_charts(&repository));
        let (file, text) = &releases(&address)[way];
        repository.write(file, text);
        repository.commit();
        let (known, upgrade, replaced) =
            (["--allow-source=known"], [file, "1.0.0", "2.0.0"], ["shop/api: 3 pods replaced"]);

        repository.try_edit(["apps/web/web.yaml", "web:1", "web:2"], &known, 0, &[]);
        repository.try_edit(upgrade, &[], 4, &[&format!("--allow-source {address}")]);
        assert_eq!(asked.try_iter().count(), 0, "{file}");
        repository.try_edit([file, &address, &other], &known, 4, &[&format!("--allow-source {other}")]);
        assert_eq!(asked_other.try_iter().count(), 0, "{file}");

        repository.try_edit(upgrade, &known, 0, &replaced);
        repository.try_edit(upgrade, &["--allow-source", &address], 0, &replaced);
        repository.shell(&format!("helm repo add own {address}"));
        repository.try_edit([file, "replicas: 3", "replicas: -3"], &[], 1, &["spec.replicas"]);
        repository.try_edit([file, "1.0.0", "3.0.0"], &[], 4, &["gets no api 3.0.0"]);
    }
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn a_change_makes_no_renderer_contact_a_new_address() {
    let repository = fleet(&["helm", "kustomize"]);
    let (address, asked) = serve_charts(&repository);
    let kustomization = "teams/blog/kustomization.yaml";
    for (file, text, status) in [
        (kustomization, "resources: [site.yaml, 'URL/a.yaml']", 4),
        (kustomization, "Resources: ['URL/a.yaml']", 4),
        (kustomization, "patches: [{ path: 'URL/a.yaml' }]", 4),
        (kustomization, "configMapGenerator: [{ name: a, files: ['a=URL/a'] }]", 4),
        (
            kustomization,
            "transformers: [\"apiVersion: builtin\\nkind: PatchTransformer\\nmetadata: {name: a}\\npath: URL/a\"]",
            4,
        ),
        (
            "charts/api/Chart.yaml",
            "apiVersion: v2\nname: api\nversion: 1.0.0\ndependencies: [{ name: api, repository: 'URL' }]",
            4,
        ),
        ("charts/api/values.schema.json", "{ \"$ref\": \"URL/a.json\" }", 0),
    ] {
        repository.write(file, &text.replace("URL", &address));
        // No application deploys the chart.
        let of_all = if file == kustomization { 4 } else { 0 };
        for (path, status) in [(".", of_all), (file.rsplit_once('/').unwrap().0, status)] {
            repository.expect(&["--since=HEAD", path, "--allow-source=known"], status, &[]);
        }
        assert_eq!(asked.try_iter().count(), 0, "{text}");
        repository.shell("git checkout -q .; git clean -qfd");
    }
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn patches_values_and_post_renderers_of_pointers_apply() {
    let repository = fleet(&["helm", "kustomize"]);
    let images = "images: [{ name: web, newTag: '2' }]\n  prune";
    repository.try_edit([PROD, "prune", images], &[], 0, &["shop/web: 3 pods replaced"]);
    let file = "clusters/prod/api.yaml";
    repository.write(
        file,
        "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: { name: api, namespace: flux-system }\n\
         spec: { targetNamespace: shop, postRenderers: [], \
         valuesFrom: [{ kind: ConfigMap, name: cluster, valuesKey: replicas, targetPath: replicas }], \
         chart: { spec: { chart: ./charts/api, sourceRef: { kind: GitRepository, name: flux-system } } } }\n",
    );
    repository.commit();
    let replaced = ["shop/shop-api: 3 pods replaced"];
    repository.try_edit(["charts/api/Chart.yaml", "1.0.0", "1.1.0"], &[], 0, &replaced);
    repository.try_edit([file, "[]", "[{ kustomize: { images: [{ name: api, newTag: b }] } }]"], &[], 0, &replaced);
    repository.write("charts/api/values-prod.yaml", "replicas: 0");
    repository.expect(&ALL, 4, &["no Flux or Argo CD resource passes charts/api/values-prod.yaml"]);
}

#[test]
fn misspelled_fields_and_circles_of_pointers_are_doubts_with_evidence() {
    let repository = fleet(&[]);

    repository.try_edit([PROD, "prune", "timout: 1m\n  prune"], &[], 4, &["spec.timout (did you mean timeout?)"]);
    repository.try_edit([PROD, "name: settings", "name: web"], &[], 4, &["leads back to it"]);
}

#[test]
fn only_a_new_gap_in_the_settings_of_a_pod_stops_a_change() {
    const APP: &str = "teams/blog/app.yaml";
    let repository = fleet(&[]);
    let manifests = "{ apiVersion: v1, kind: ConfigMap, metadata: { name: files }, data: { a.conf: one, b.conf: two } }
---
{ apiVersion: v1, kind: Service, metadata: { name: database }, spec: { type: ExternalName, externalName: db.example } }
---
{ apiVersion: apps/v1, kind: Deployment, metadata: { name: app }, spec: { selector: { matchLabels: { app: app } },
  template: { metadata: { labels: { app: app } }, spec: { volumes: [{ name: files, configMap: { name: files } }],
    containers: [{ name: app, image: 'app:1', env: [{ name: DB_HOST, value: elsewhere }], volumeMounts: [
      { name: files, mountPath: /a, subPath: a.conf }, { name: files, mountPath: /c, subPath: c.conf } ] }] } } } }
";
    repository.write(APP, manifests);
    repository.commit();
    repository.try_edit([APP, "b.conf: two", "b.conf: three"], &[], 0, &["ConfigMap blog/files changed"]);
    repository.try_edit([APP, "a.conf: one, ", ""], &[], 4, &["the key a.conf", "a folder in its place"]);
    repository.try_edit([APP, "elsewhere", "database"], &[], 0, &["blog/app: 1 pod replaced"]);
    repository.try_edit([APP, "elsewhere", "ddatabase"], &[], 4, &["nearly the name of one"]);
}

#[test]
fn the_endpoints_of_a_new_service_stop_no_change() {
    const OUTSIDE: &str = "teams/blog/outside.yaml";
    let repository = fleet(&[]);
    let manifests = "{ apiVersion: v1, kind: Service, metadata: { name: outside }, spec: { ports: [{ port: 80 }] } }
---
{ apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, ports: [{ port: 80 }],
  metadata: { name: outside, labels: { kubernetes.io/service-name: outside } }, endpoints: [{ addresses: [192.0.2.1] }] }
";
    repository.write(OUTSIDE, manifests);
    repository.expect(&ALL, 0, &["EndpointSlice blog/outside created"]);
    repository.commit();
    repository.try_edit([OUTSIDE, "192.0.2.1", "192.0.2.2"], &[], 4, &["the effect of endpoints"]);
}

#[test]
#[ignore = "renderers: needs SIM_RENDERERS"]
fn a_kustomization_that_the_base_can_not_render_stops_only_its_own_changes() {
    let repository = fleet(&["kustomize"]);
    let broken = "teams/wiki/kustomization.yaml";
    repository.write(broken, "secretGenerator: [{ name: login, envs: [.env] }]");
    repository.write("teams/blog/kustomization.yaml", "resources: [site.yaml]");
    repository.commit();
    let question = ["--since=HEAD", "teams", "--accept=program:*"];
    repository.edit("teams/blog/site.yaml", "site:1", "site:2");
    repository.expect(&question, 0, &["2 pods replaced", "does not touch what can't be rendered"]);
    repository.edit(broken, "login", "token");
    repository.expect(&question, 4, &["teams/wiki was skipped"]);
}
