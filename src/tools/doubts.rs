//! The doubts about an input, in the answers about several runs. They change no exit status.

use clustersim_base::text::printable;

/// The most doubts in a summary. The JSON has all.
const MOST_SHOWN: usize = 3;

/// The lines of a summary.
pub fn lines(doubts: &[String]) -> String {
    let mut text = String::new();
    for doubt in doubts.iter().take(MOST_SHOWN) {
        text += &format!("Unsure: {}\n", printable(doubt));
    }
    if doubts.len() > MOST_SHOWN {
        text += &format!("... {} more in the JSON\n", doubts.len() - MOST_SHOWN);
    }
    text
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_summary_names_the_first_doubts_once_and_counts_the_others() {
        let all = ["b", "a", "b", "c", "d", "a"].map(str::to_owned);
        assert_eq!(
            super::lines(&crate::differences::text::distinct(all.into_iter())),
            "Unsure: b\nUnsure: a\nUnsure: c\n... 1 more in the JSON\n"
        );
        assert_eq!(super::lines(&[]), "");
    }
}
