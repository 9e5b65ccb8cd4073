// The types of ../data.rs, which describes their fields. tests/page checks real pages against them.

type Millis = number;
type ItemId = number;
type FactNumber = number;
type Look = number;
type Tone = "plain" | "good" | "busy" | "warn" | "bad" | "fault";
type Shape =
  | "dot"
  | "ring"
  | "half"
  | "triangle"
  | "diamond"
  | "square"
  | "cross"
  | "bar"
  | "check"
  | "star"
  | "bolt"
  | "pause"
  | "hourglass"
  | "down"
  | "play";

interface Page {
  title: string;
  subtitle: string;
  answer: { tone: Tone; label: string; headline: string; lines: string[]; fact: FactNumber | null; at: Millis };
  figures: { value: string; label: string; tone: Tone }[];
  sections: { title: string; lines: Line[]; text: string }[];
  overview?: Table;
  table: Table | null;
  leftOut: string[];
  addresses?: [string, string][];
  end: Millis;
  quiet: [Millis, Millis][];
  looks: Style[];
  items: Item[];
  components: Group[];
  zones: Group[];
  hasAllPods: boolean;
  services: Service[];
  lanes: Lane[];
  facts: Facts;
  actions: Action[];
}

type Style = { label: string; tone: Tone; shape: Shape };
type Line = { text: string; tone: Tone; at: Millis | null; fact: FactNumber | null; item?: ItemId };
type Table = { title: string; columns: string[]; rows: TableRow[] };
type TableRow = {
  tone: Tone;
  cells: string[][];
  details: string[];
  code: string;
  case: number | null;
  isShown: boolean;
};
type Truth = { from: Millis; until: Millis | null; look: Look; text: string; fact: FactNumber };
type Reason = { from: Millis; until: Millis; fact: FactNumber | null; lines: string[] };
type Action = {
  label: string;
  method: string;
  path: string;
  body: string;
  amount: number | null;
  question: string | null;
  obstacle: string | null;
};
type Group = { title: string; item: ItemId | null; members: ItemId[] };
type Health = [at: Millis, tone: Tone, text: string, fact: FactNumber | null];
type Arrow = { to: number; via: number[]; isWeak: boolean; states: Health[] };
type Service = {
  name: string;
  role: string;
  item: ItemId | null;
  column: number;
  row: number;
  states: Health[];
  calls: Arrow[];
};
type Lane = { label: string; note: string; item: ItemId | null; curves: Curve[]; children: Lane[]; open: boolean };
type Curve = { label: string; tone: Tone; stroke: "area" | "line" | "target" | "hatch"; points: [Millis, number][] };

interface Item {
  id: string;
  kind: string;
  name: string;
  owner?: ItemId;
  states?: [Millis, Look][];
  truths?: Truth[];
  reasons?: Reason[];
  places?: [Millis, ItemId | null][];
  loads?: [at: Millis, pods: number, cpu: number, memory: number][];
  detail?: { conclusion: string[]; story: Line[]; events: Line[]; describe: string; note: string; actions: Action[] };
}

interface Facts {
  number: FactNumber[];
  at: Millis[];
  cause: (FactNumber | null)[];
  item: (ItemId | null)[];
  tone: Tone[];
  text: string[];
  waits: [FactNumber, string][];
}

/** The fields of `GET /sim/v1/status` that the page reads. */
type Status = { elapsedSeconds: number; speed: number | "max"; paused: boolean; rewinds: number };
