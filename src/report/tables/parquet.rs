//! Converts a CSV table to Parquet. A column holds integers, numbers or text, whichever fits all
//! its cells. Empty cells are null.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;

use csv::{Reader, StringRecord};
use parquet::basic::{Compression, LogicalType, Repetition, Type as Physical};
use parquet::data_type::{ByteArrayType, DataType, DoubleType, Int64Type};
use parquet::errors::ParquetError;
use parquet::file::properties::WriterProperties;
use parquet::file::writer::{SerializedColumnWriter, SerializedFileWriter};
use parquet::schema::types::Type;

/// The rows that are in memory at once.
const ROW_GROUP: usize = 250_000;
/// Columns with names, which are text even if all names are numbers.
const NAMES: [&str; 4] = ["namespace", "name", "pod", "node"];

/// The type of a column. Each one can hold the cells of those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cells {
    Empty,
    Integer,
    Number,
    Text,
}

impl Cells {
    fn fitting(cell: &str) -> Cells {
        match cell {
            "" => Cells::Empty,
            _ if cell.parse::<i64>().is_ok() => Cells::Integer,
            _ if cell.parse().is_ok_and(f64::is_finite) => Cells::Number,
            _ => Cells::Text,
        }
    }

    fn field(self, name: &str) -> Result<Arc<Type>, ParquetError> {
        let (physical, logical) = match self {
            Cells::Integer => (Physical::INT64, None),
            Cells::Number => (Physical::DOUBLE, None),
            // Readers combine this with the type that the column has in other runs.
            Cells::Empty => (Physical::BYTE_ARRAY, Some(LogicalType::Unknown)),
            Cells::Text => (Physical::BYTE_ARRAY, Some(LogicalType::String)),
        };
        let field = Type::primitive_type_builder(name, physical).with_logical_type(logical);
        field.with_repetition(Repetition::OPTIONAL).build().map(Arc::new)
    }
}

pub fn convert(csv: &Path, parquet: &Path) -> io::Result<()> {
    let mut reader = Reader::from_path(csv)?;
    let header = reader.headers()?.clone();
    let mut types: Vec<Cells> =
        header.iter().map(|name| if NAMES.contains(&name) { Cells::Text } else { Cells::Empty }).collect();
    for row in reader.records() {
        types.iter_mut().zip(&row?).for_each(|(known, cell)| *known = Cells::fitting(cell).max(*known));
    }
    let fields = types.iter().zip(&header).map(|(cells, name)| cells.field(name)).collect::<Result<_, _>>()?;
    let schema = Type::group_type_builder("table").with_fields(fields).build()?;
    let properties = WriterProperties::builder().set_compression(Compression::SNAPPY).build();
    let mut writer = SerializedFileWriter::new(File::create(parquet)?, schema.into(), properties.into())?;
    let mut all = Reader::from_path(csv)?.into_records().peekable();
    while all.peek().is_some() {
        let rows: Vec<StringRecord> = all.by_ref().take(ROW_GROUP).collect::<Result<_, _>>()?;
        let mut group = writer.next_row_group()?;
        for (index, kind) in types.iter().enumerate() {
            let column = group.next_column()?.expect("the schema has each column");
            let cells = rows.iter().map(|row| &row[index]);
            match kind {
                Cells::Integer => write::<Int64Type>(column, cells.map(|cell| cell.parse().ok())),
                Cells::Number => write::<DoubleType>(column, cells.map(|cell| cell.parse().ok())),
                Cells::Empty | Cells::Text => {
                    write::<ByteArrayType>(column, cells.map(|cell| (!cell.is_empty()).then(|| cell.into())))
                }
            }?;
        }
        group.close()?;
    }
    Ok(writer.close().map(drop)?)
}

fn write<T: DataType>(
    mut column: SerializedColumnWriter,
    cells: impl Iterator<Item = Option<T::T>>,
) -> Result<(), ParquetError> {
    let mut is_set = Vec::new();
    let values: Vec<T::T> = cells.inspect(|cell| is_set.push(cell.is_some().into())).flatten().collect();
    column.typed::<T>().write_batch(&values, Some(&is_set), None)?;
    column.close()
}

#[cfg(test)]
mod tests {
    use parquet::file::reader::SerializedFileReader;

    use super::*;

    #[test]
    fn cells_keep_their_values_and_get_types() {
        let folder = tempfile::tempdir().unwrap();
        let [csv, one, other] = ["t.csv", "1.parquet", "2.parquet"].map(|name| folder.path().join(name));
        std::fs::write(&csv, "time,node,pods,what\n1.5,007,3,\"a, b\"\n2,8,,4\n").unwrap();
        convert(&csv, &one).and_then(|()| convert(&csv, &other)).unwrap();
        assert_eq!(std::fs::read(&one).unwrap(), std::fs::read(other).unwrap());
        let rows = SerializedFileReader::new(File::open(one).unwrap()).unwrap().into_iter();
        assert_eq!(
            rows.map(|row| row.unwrap().to_string()).collect::<Vec<_>>(),
            [r#"{time: 1.5, node: "007", pods: 3, what: "a, b"}"#, r#"{time: 2.0, node: "8", pods: null, what: "4"}"#]
        );
    }
}
