//! `report.html` of a sweep: the table of options, their picture, and the worst seed of each. The
//! page has no script.

use clustersim_canvas::Canvas;
use quick_xml::escape::escape;

use super::SweepSummary;

const STYLE: &str = "body{font:16px/1.5 system-ui,sans-serif;color:#1f2933;max-width:85rem;margin:2rem auto;\
    padding:0 1rem}table{border-collapse:collapse;font-size:14px}th,td{padding:.3rem .6rem;text-align:right;white-space:nowrap;\
    border-bottom:1px solid #cbd2d9}th:first-child{text-align:left}div{overflow-x:auto}small{color:#616e7c}\
    svg{width:100%;height:auto}pre{background:#f7f9fb;padding:.6rem;white-space:pre-wrap;overflow-wrap:anywhere;\
    user-select:all}:target{background:#fdf0e8}";

pub fn html(summary: &SweepSummary, picture: Option<&Canvas>) -> String {
    let name = escape(&summary.name);
    let mut page = format!(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n\
         <meta http-equiv=\"Content-Security-Policy\" content=\"default-src 'none'; style-src 'unsafe-inline'\">\n\
         <meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">\n\
         <title>clustersim</title>\n<style>{STYLE}</style>\n<h1>{name}</h1>\n\
         <p>Seeds {} to {}. {} of {} runs passed their expectations.</p>\n",
        summary.first_seed, summary.last_seed, summary.held.held, summary.held.runs
    );
    for doubt in crate::doubts::lines(&summary.doubts).lines() {
        page += &format!("<p>{}</p>\n", escape(doubt));
    }
    for sentence in &summary.table.sentences {
        page += &format!("<p><strong>{}</strong></p>\n", escape(sentence));
    }
    page += &table(summary);
    page += &picture.map(Canvas::svg).unwrap_or_default();
    page + &worst_seeds(summary) + "</html>\n"
}

fn table(summary: &SweepSummary) -> String {
    let table = &summary.table;
    let mut html = "<div><table>\n<tr>".to_owned();
    for [name, subject] in table.headings() {
        html += &format!("<th scope=\"col\">{}<br><small>{}</small></th>", escape(&name), escape(&subject));
    }
    html += "<th scope=\"col\">worst seed</th></tr>\n";
    for (option, variation) in summary.variations.iter().enumerate() {
        let row = table.row(option);
        html += &format!("<tr><th scope=\"row\">{}</th>", escape(&row[0]));
        for cell in &row[1..] {
            html += &format!("<td>{}</td>", escape(cell));
        }
        html += &format!("<td><a href=\"#option{option}\">{}</a></td></tr>\n", variation.worst_seed);
    }
    html + &format!("</table></div>\n<p><small>{}</small></p>\n", escape(table.legend()))
}

fn worst_seeds(summary: &SweepSummary) -> String {
    let mut html =
        "<h2>The worst seeds</h2>\n<p>Each command repeats the run in which users lost most, and writes the \
                    report of that run.</p>\n"
            .to_owned();
    for (option, (variation, label)) in summary.variations.iter().zip(&summary.table.labels).enumerate() {
        let title = if summary.vary.is_empty() { String::new() } else { format!("{label}: ") };
        html += &format!(
            "<section id=\"option{option}\"><h3>{}seed {}</h3><pre>{}</pre></section>\n",
            escape(&title),
            variation.worst_seed,
            escape(&variation.worst_command)
        );
    }
    html
}
