//! Results as JUnit XML for CI systems. The file holds no times and no host names, so the same
//! results give the same file.

use std::path::Path;

use clustersim_report::ReportError;
use clustersim_report::files::write_to;
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};

use super::{Case, Check, text};

/// The XML, with one test case per scenario.
pub fn xml(cases: &[Case], checks: &[Check]) -> String {
    let mut suite = TestSuite::new("baselines");
    for (case, check) in cases.iter().zip(checks) {
        let mut status = TestCaseStatus::success();
        if !check.held() {
            let kind =
                if matches!(check, Check::Panicked(_)) { NonSuccessKind::Error } else { NonSuccessKind::Failure };
            status = TestCaseStatus::non_success(kind);
            status.set_message(text::headline(check)).set_description(text::details(check, true));
        }
        let mut test = TestCase::new(case.name.as_str(), status);
        test.set_classname("sim.regress");
        let mut remarks = text::doubts(case);
        if check.held() {
            remarks += &text::details(check, false);
        }
        if !remarks.is_empty() {
            test.set_system_out(remarks);
        }
        suite.add_test_case(test);
    }
    let mut report = Report::new("sim regress");
    report.add_test_suite(suite);
    report.to_string().expect("text without control characters can be written")
}

/// Writes the XML to `file`, completely or not at all.
pub fn write(cases: &[Case], checks: &[Check], file: &Path) -> Result<(), ReportError> {
    write_to(file, |out| out.write_all(xml(cases, checks).as_bytes()))
}
