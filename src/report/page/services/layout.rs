//! Places the boxes of the map of services in columns, so that calls go from left to right.

use clustersim_base::Order;
use clustersim_base::SortedMap;

use crate::page::Service;

pub fn arrange(boxes: &mut Vec<Service>) {
    let callers = |boxes: &[Service], of: usize| -> Vec<usize> {
        (0..boxes.len()).filter(|caller| boxes[*caller].calls.iter().any(|call| call.to == of)).collect()
    };
    let (mut is_seen, mut callees_first) = (vec![false; boxes.len()], Vec::new());
    let roots = (0..boxes.len()).filter(|it| callers(boxes, *it).is_empty());
    for root in roots.chain(0..boxes.len()) {
        visit(boxes, root, &mut is_seen, &mut callees_first);
    }
    // A call that closes a cycle comes from a box that is not placed yet, and so points back.
    let mut is_placed = vec![false; boxes.len()];
    for &position in callees_first.iter().rev() {
        let columns = callers(boxes, position).into_iter().filter(|it| is_placed[*it]).map(|it| boxes[it].column + 1);
        boxes[position].column = columns.max().unwrap_or(0);
        is_placed[position] = true;
    }
    let neighbours = add_gaps(boxes);
    for column in 0..=boxes.iter().map(|it| it.column).max().unwrap_or(0) {
        // A box stands near its callers, so that few arrows cross.
        let mean_row = |position: &usize| {
            let rows: Vec<usize> = neighbours[*position].iter().map(|left| boxes[*left].row).collect();
            1000 * rows.iter().sum::<usize>() / rows.len().max(1)
        };
        let mut members: Vec<(usize, usize)> =
            (0..boxes.len()).filter(|it| boxes[*it].column == column).map(|it| (mean_row(&it), it)).collect();
        members.order();
        members.into_iter().enumerate().for_each(|(row, (_, position))| boxes[position].row = row);
    }
}

/// Gives each arrow a gap in each column that it crosses, so that it passes behind no box. The
/// arrows of one caller share their gaps. Returns the neighbours to the left of each box and gap.
fn add_gaps(boxes: &mut Vec<Service>) -> Vec<Vec<usize>> {
    let mut neighbours = vec![Vec::new(); boxes.len()];
    for caller in 0..boxes.len() {
        let mut gaps = SortedMap::new();
        for call in 0..boxes[caller].calls.len() {
            let callee = boxes[caller].calls[call].to;
            let [mut left, right] =
                if boxes[caller].column < boxes[callee].column { [caller, callee] } else { [callee, caller] };
            for column in boxes[left].column + 1..boxes[right].column {
                let gap = *gaps.entry(column).or_insert(boxes.len());
                if gap == boxes.len() {
                    boxes.push(Service { column, ..Service::default() });
                    neighbours.push(vec![left]);
                }
                boxes[caller].calls[call].via.push(gap);
                left = gap;
            }
            neighbours[right].push(left);
        }
    }
    neighbours
}

fn visit(boxes: &[Service], position: usize, is_seen: &mut [bool], callees_first: &mut Vec<usize>) {
    if !std::mem::replace(&mut is_seen[position], true) {
        boxes[position].calls.iter().for_each(|call| visit(boxes, call.to, is_seen, callees_first));
        callees_first.push(position);
    }
}
