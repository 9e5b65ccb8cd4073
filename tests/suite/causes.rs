#[test]
#[ignore]
fn scan() {
    let dir = std::env::var("SCAN").unwrap();
    let mut files: Vec<_> = std::fs::read_dir(&dir).unwrap().map(|it| it.unwrap().path()).filter(|it| it.extension().is_some_and(|it| it == "json")).collect();
    files.sort();
    for file in files {
        let cache = std::path::PathBuf::from(format!("/tmp/causes-rec/{}.zst", file.file_stem().unwrap().to_str().unwrap()));
        let record = if cache.exists() { clustersim_report::read(&cache).unwrap() } else {
            let Ok(loaded) = clustersim_scenario::load(&clustersim_scenario::find(file.to_str().unwrap()).unwrap(), &[]) else { println!("INVALID {file:?}"); continue };
            let mut record = clustersim_simulator::host::sim::run(loaded.plan, Default::default(), &mut |_| {});
            record.checkpoints.clear();
            record.samples.clear();
            clustersim_report::save(&record, &cache).unwrap();
            record
        };
        for it in clustersim_report::unexplained(&record) {
            println!("UNEXPLAINED {} {} x{}\n    {}", file.display(), it.object, it.count, it.facts.join("\n    "));
        }
        let report = clustersim_report::Report::new(&record);
        for row in report.losses().into_iter().filter(|row| row.requests.is_some() || row.unavailable > 0) {
            let m = &report.model;
            println!("ROW {} | {} | {} | {} | {} | {} | {}", file.display(), m.kind_and_targets(row.origin).0, m.description(row.origin), row.workload.map(|it| m.workload_name(it)).unwrap_or_default(), row.requests.map(|it| format!("{} {}..{}", m.service_name(it.service), it.first.since(m.start).as_secs(), it.last.since(m.start).as_secs())).unwrap_or_default(), row.failed_requests(), row.at.since(m.start).as_secs());
        }
    }
}
