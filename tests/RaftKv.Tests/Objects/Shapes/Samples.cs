using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using RaftKv.Objects;

namespace RaftKv.Tests.Objects.Shapes;

/// <summary>A state that changes by a number, and whose behavior shows in a text.</summary>
internal abstract class Sample
{
    public abstract void Step(int n);

    public abstract string Observe();

    protected static string Join<T>(IEnumerable<T> items) => string.Join(',', items);

    protected static string Sorted<T>(IEnumerable<T> items) => Join(items.Select(static item => $"{item}").Order(StringComparer.Ordinal));
}

internal enum Color { Red, Green, Blue }

[Flags]
internal enum Access { None = 0, Read = 1, Write = 2 }

internal sealed record Line(string Name, int Count = 2, Color Color = Color.Green)
{
    public int Limit { get; init; } = 10;
}

internal record struct Point(int X, int Y);

internal sealed class Cell
{
    public int Value { get; set; } = 7;
}

[JsonDerivedType(typeof(Dog), "dog"), JsonDerivedType(typeof(Cat), 1)]
internal abstract record Animal;

internal sealed record Dog(int Tricks) : Animal;

internal sealed record Cat(bool IsAsleep, Animal? Friend) : Animal;

internal sealed class Numbers : Sample
{
    public int Count { get; set; } = 3;

    public long? Maybe { get; set; } = 0;

    public decimal Money { get; set; }

    public double Ratio { get; set; }

    public bool IsOn { get; set; } = true;

    public Int128 Huge { get; set; }

    public override void Step(int n) =>
        (Count, Maybe, Money, Ratio, IsOn, Huge) = (Count * n % 3, n % 3 == 0 ? null : n % 2, n % 2 * 1.50m, -0.0 * n, n % 2 == 0, (Huge * 3) + n);

    public override string Observe() => $"{Count} {Maybe} {Money} {Ratio} {IsOn} {Huge}";
}

internal sealed class Values : Sample
{
    public DateTime Day { get; set; }

    public DateTimeOffset Moment { get; set; }

    public TimeSpan Span { get; set; }

    public Guid Id { get; set; }

    public Uri? Address { get; set; }

    public byte[] Bytes { get; set; } = [];

    public string? Text { get; set; } = "first";

    public Color Color { get; set; }

    public Access Access { get; set; }

    public override void Step(int n)
    {
        (Day, Moment) = (new DateTime(n + Day.Ticks, (DateTimeKind)(n % 2)), DateTimeOffset.UnixEpoch.ToOffset(TimeSpan.FromHours(n % 9)));
        (Span, Id, Address) = (Span + TimeSpan.FromTicks(n), new Guid(n, 0, 0, new byte[8]), new Uri($"HTTP://example.com/{n}"));
        (Bytes, Text, Color, Access) = ([.. Bytes, (byte)n], n % 3 == 0 ? null : $"<é{n}>", (Color)(n % 3), (Access)(n % 4));
    }

    public override string Observe() => $"{Day:O} {Moment:O} {Span} {Id} {Address?.OriginalString} {Join(Bytes)} {Text} {Color} {Access}";
}

internal sealed class Containers : Sample
{
    public List<int> List { get; set; } = [1];

    public Queue<int> Queue { get; set; } = [];

    public LinkedList<int> Linked { get; set; } = [];

    public HashSet<int> Set { get; set; } = [];

    public SortedSet<int> Ordered { get; set; } = [];

    public Dictionary<Color, List<int>> Map { get; set; } = [];

    public ConcurrentDictionary<string, int> Concurrent { get; set; } = [];

    public int[][] Jagged { get; set; } = [];

    public override void Step(int n)
    {
        (List, Jagged, Map[(Color)(n % 3)]) = (n % 2 == 0 ? [] : [.. List, n], [.. Jagged, [n]], [n]);
        Queue.Enqueue(n % 2 == 0 && Queue.TryDequeue(out int first) ? first : n);
        Linked.AddFirst(n);
        _ = Set.Add(n % 4) ? Ordered.Add(n) : Set.Remove(n % 4);
        Concurrent[$"{n % 7}"] = n;
    }

    public override string Observe() => $"{Join(List)} {Join(Queue)} {Join(Linked)} {Sorted(Set)} {Join(Ordered)} {Sorted(Concurrent)} "
        + $"{Sorted(Map.Select(static one => $"{one.Key}{one.Value[0]}"))} {Join(Jagged.Select(static row => row[0]))}";
}

internal sealed class Immutables : Sample
{
    public ImmutableArray<int> Array { get; set; } = [];

    public ImmutableList<Line> Lines { get; set; } = [];

    public ImmutableDictionary<string, Point> Map { get; set; } = [];

    public IReadOnlyList<int> View { get; set; } = [];

    public override void Step(int n)
    {
        Line line = new($"{n}", n % 3, (Color)(n % 3)) { Limit = n % 2 };
        (Array, Lines, Map, View) = (Array.Add(n), Lines.AddRange([line, line]), Map.SetItem($"{n % 5}", new(n % 2, 0)), [.. View, n]);
    }

    public override string Observe() => $"{Join(Array)} {Join(Lines)} {Sorted(Map)} {Join(View)}";
}

internal sealed class Nested : Sample
{
    public Animal? Pet { get; set; }

    public Cell Cell { get; set; } = new();

    public Point? Place { get; set; }

    public JsonNode? Node { get; set; }

    [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)]
    public List<int> Filled { get; } = [];

    public int Twice => Cell.Value * 2;

    public override void Step(int n)
    {
        (Pet, Place, Node) = (n % 2 == 0 ? new Dog(n % 4) : new Cat(false, Pet), n % 3 == 0 ? null : new Point(0, n % 2), new JsonArray(n, "a"));
        Cell.Value = n % 2;
        Filled.Add(n);
    }

    public override string Observe() => $"{Pet} {Twice} {Place} {Node?.ToJsonString()} {Join(Filled)}";
}

internal sealed class Ledger : List<long>
{
    public long Balance { get; set; }
}

internal sealed class WithLedger : Sample
{
    public Dictionary<string, Ledger> Ledgers { get; set; } = new() { ["a"] = [] };

    public override void Step(int n) => Ledgers["a"].Balance += n + 1;

    public override string Observe() => $"{Ledgers["a"].Balance}";
}

internal sealed class WithObject : Sample
{
    public Dictionary<string, object> Bag { get; set; } = [];

    public override void Step(int n) => Bag["count"] = (Bag.GetValueOrDefault("count") as int? ?? 0) + 1;

    public override string Observe() => Join(Bag);
}

internal sealed class WithStack : Sample
{
    public Stack<int> Undo { get; set; } = [];

    public override void Step(int n) => Undo.Push(n + Undo.Count);

    public override string Observe() => Join(Undo);
}

internal sealed class WithHiddenSet : Sample
{
    public ICollection<int> Seen { get; set; } = new HashSet<int>();

    public override void Step(int n) => Seen.Add(n % 3);

    public override string Observe() => Join(Seen);
}

internal sealed class WithHiddenOrder : Sample
{
    public IDictionary<int, int> Ranks { get; set; } = new Dictionary<int, int>();

    public override void Step(int n) => (Ranks = Ranks.Count == 0 ? new SortedDictionary<int, int>() : Ranks)[n] = n;

    public override string Observe() => Join(Ranks.Keys);
}

internal sealed class WithSharedRow : Sample
{
    public int[][] Grid { get; set; } = [];

    public override void Step(int n) => (Grid = Grid.Length == 0 ? [.. Enumerable.Repeat(new int[1], 2)] : Grid)[0][0] += n + 1;

    public override string Observe() => Join(Grid.Select(static row => row[0]));
}

internal sealed class WithSharedCell : Sample
{
    public List<Cell> Cells { get; set; } = [];

    public override void Step(int n)
    {
        Cells.Add(Cells.FirstOrDefault() ?? new Cell());
        Cells[0].Value += n + 1;
    }

    public override string Observe() => Join(Cells.Select(static cell => cell.Value));
}

internal sealed class WithLiveView : Sample
{
    public List<int> Items { get; set; } = [];

    public IReadOnlyList<int>? View { get; set; }

    public override void Step(int n)
    {
        View ??= Items;
        Items.Add(n);
    }

    public override string Observe() => Join(View ?? []);
}

internal sealed class WithSeededList : Sample
{
    [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)]
    public List<int> Seeded { get; } = [1];

    public override void Step(int n) => Seeded.Add(n);

    public override string Observe() => Join(Seeded);
}

internal sealed class WithBrokenText : Sample
{
    public string Text { get; set; } = "";

    public override void Step(int n) => Text += "😀"[..1];

    public override string Observe() => Join(Text.Select(static letter => (int)letter));
}

internal sealed class WithRounding : Sample
{
    [JsonConverter(typeof(Rounding))]
    public double Price { get; set; }

    public override void Step(int n) => Price += n + 0.001;

    public override string Observe() => $"{Price}";

    internal sealed class Rounding : JsonConverter<double>
    {
        public override double Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => reader.GetDouble();

        public override void Write(Utf8JsonWriter writer, double value, JsonSerializerOptions options) => writer.WriteNumberValue(Math.Round(value));
    }
}

internal sealed class WithComputed : Sample
{
    public List<int> Bids { get; set; } = [1];

    public int Highest => Bids.Max();

    public override void Step(int n) => Bids.Clear();

    public override string Observe() => Join(Bids);
}

internal sealed class WithDefaultArray : Sample
{
    public ImmutableArray<int> Tags { get; set; }

    public override void Step(int n) => Tags = [n];

    public override string Observe() => Tags.IsDefault ? "" : Join(Tags);
}

internal sealed class WithInfinity : Sample
{
    public double Rate { get; set; }

    public override void Step(int n) => Rate = (n + 1) / 0.0;

    public override string Observe() => $"{Rate}";
}

internal sealed record Step<TSample>(int N) : ICommand<TSample>
    where TSample : Sample
{
    public void Apply(TSample state) => state.Step(N);
}
