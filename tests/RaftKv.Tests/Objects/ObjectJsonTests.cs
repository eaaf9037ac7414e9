using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Text.Json.Serialization;
using RaftKv.Objects;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Objects;

/// <summary>Nothing of a state or a command is silently left out on its way through JSON.</summary>
[SuppressMessage("Design", "CA1051", Justification = "The mistakes that are to be found.")]
public sealed partial class ObjectJsonTests
{
    [Fact]
    public async Task Opening_an_object_fails_and_lists_the_members_that_JSON_would_lose()
    {
        await using OneMember member = await OneMember.OpenAsync();

        ArgumentException refused = Assert.Throws<ArgumentException>(() => member.Store.OpenObject<Leaky, Types>("leaky"));

        Assert.StartsWith(
            "A JSON round trip would lose Leaky.hidden, Leaky.Field, Leaky.GetOnly, Leaky.PrivateSet, Touch.amount, Inner.Count. ", refused.Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_union_is_refused_and_the_closed_class_that_replaces_it_survives_a_snapshot()
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Lamp> lamp = member.Store.OpenObject<Lamp, Types>("lamp");

        await lamp.ExecuteAsync(new Turn(new Dimmed(5)));
        await lamp.SnapshotAsync();

        Assert.Equal(new Dimmed(5), await member.Store.OpenObject<Lamp, Types>("lamp").QueryAsync(state => state.Mode));
        Assert.StartsWith(
            "Choose.Choice is a union", Assert.Throws<ArgumentException>(() => member.Store.OpenObject<Ballot, Types>("ballot")).Message,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_command_that_would_be_applied_with_other_values_is_not_sent()
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Lamp> lamp = member.Store.OpenObject<Lamp, Types>("lamp");

        ArgumentException refusal = await Assert.ThrowsAsync<ArgumentException>(async () => await lamp.ExecuteAsync(new Brighten(1)));

        Assert.Matches(@"not sent: Brighten\.Level .*constructor", refusal.Message);
        Assert.Null(await lamp.QueryAsync(state => state.Mode));
    }

    [Fact]
    public void A_default_that_release_0_1_omitted_is_not_read_as_the_initializer_of_an_init_property()
    {
        JsonCodec<Retry> codec = new(ObjectJsonContract<Retry>.Of(typeof(OmittingTypes)));

        Retry state = codec.DeserializeState(new SerializedState(["{}"u8.ToArray()]), new HashSet<string>());

        Assert.Equal((0, null), (state.Limit, state.Label));
    }

    [Fact]
    public async Task A_context_without_the_state_or_without_commands_is_refused()
    {
        await using OneMember member = await OneMember.OpenAsync();

        Assert.Contains("typeof(Bank)", Assert.Throws<ArgumentException>(() => member.Store.OpenObject<Bank, Types>("a")).Message);
        Assert.Contains("has no command", Assert.Throws<ArgumentException>(() => member.Store.OpenObject<Inner, Types>("a")).Message);
    }

    [Fact]
    public async Task Common_state_shapes_survive_a_snapshot()
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Sound> sound = member.Store.OpenObject<Sound, Types>("sound");
        for (int i = 0; i < 100; i++)
            await sound.ExecuteAsync(new Fill { Text = $"t{i}" });

        await sound.SnapshotAsync();

        Assert.Null(sound.Warning);
        Assert.Equal(
            (100, 100, 100, new Point(1, 2)),
            await member.Store.OpenObject<Sound, Types>("sound").QueryAsync(s => (s.Filled.Count, s.Hashed.Count, s.Count, s.Place)));
    }

    [Theory]
    [InlineData(true, "A Circle would be deserialized as a Shape")]
    [InlineData(false, "the value of Sound.Stack. JSON reverses a stack")]
    public async Task A_state_that_would_not_round_trip_gets_no_snapshot(bool isDerived, string reason)
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Sound> sound = member.Store.OpenObject<Sound, Types>("sound");
        await sound.ExecuteAsync(new Spoil(isDerived));

        InvalidOperationException refused = await Assert.ThrowsAsync<InvalidOperationException>(() => sound.SnapshotAsync());

        Assert.Contains(reason, refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Opening_an_object_fails_if_JSON_would_lose_a_comparer_of_the_initial_state()
    {
        await using OneMember member = await OneMember.OpenAsync();

        ArgumentException refused = Assert.Throws<ArgumentException>(() => member.Store.OpenObject<Names, Types>("names"));

        Assert.StartsWith("A JSON round trip would lose the comparer of Names.Ranked, Names.Unique. ", refused.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("comparer", "the comparer of Stock.Shelves. ")]
    [InlineData("object", "referenced twice, once in Stock.")]
    [InlineData("list", "referenced twice, once in Stock.Orders. ")]
    [InlineData("harmless", null)]
    public async Task A_state_whose_deserialized_copy_would_behave_differently_gets_no_snapshot(string how, string? reason)
    {
        await using OneMember member = await OneMember.OpenAsync();
        using ReplicatedObject<Stock> stock = member.Store.OpenObject<Stock, Types>("stock");
        await stock.ExecuteAsync(new Entangle(how));

        Exception? refused = await Record.ExceptionAsync(() => stock.SnapshotAsync());

        Assert.Equal(reason is null, refused is null);
        Assert.Contains(reason ?? "", refused?.Message ?? "", StringComparison.Ordinal);
        Assert.Equal(1, await stock.QueryAsync(state => state.ByName["ADA"]));
    }

    internal sealed class Names
    {
        public HashSet<string> Unique { get; set; } = new(StringComparer.OrdinalIgnoreCase);

        public SortedDictionary<string, int> Ranked { get; set; } = new(StringComparer.Ordinal);

        public Dictionary<string, int> Plain { get; set; } = new(StringComparer.Ordinal);
    }

    internal sealed record Greet : ICommand<Names>
    {
        public void Apply(Names state) => state.Unique.Add("ada");
    }

    internal sealed class Caseless() : Dictionary<string, int>(StringComparer.OrdinalIgnoreCase);

    internal sealed class Item
    {
        public int Count { get; set; }
    }

    internal sealed record Label(string Text, int[] Sizes);

    internal sealed class Stock
    {
        public Caseless ByName { get; set; } = new() { ["ada"] = 1 };

        public List<Item> All { get; set; } = [];

        public List<Dictionary<string, Item>> Shelves { get; set; } = [];

        public List<List<int>> Orders { get; set; } = [];

        public List<Label> Labels { get; set; } = [];
    }

    internal sealed record Entangle(string How) : ICommand<Stock>
    {
        public void Apply(Stock state)
        {
            (Item item, Label label, List<int> order) = (new(), new("tea", [1]), [1]);
            state.All.Add(item);
            state.Labels.AddRange(label, label, label with { Text = "coffee" });
            state.Orders.AddRange(order, How == "list" ? order : [1]);
            state.Shelves.Add(new(How == "comparer" ? StringComparer.OrdinalIgnoreCase : null) { ["a"] = How == "object" ? item : new() });
        }
    }

    internal sealed class Leaky
    {
        private int _hidden;

        public int Field = 1;

        public List<int> GetOnly { get; } = [];

        public int PrivateSet { get; private set; }

        public Dictionary<string, Inner[]> Nested { get; set; } = [];

        public void Add(int amount) => PrivateSet = _hidden += amount;
    }

    internal sealed class Inner
    {
        public int Count = 1;
    }

    internal sealed class Touch(int amount) : ICommand<Leaky>
    {
        public Touch()
            : this(0)
        {
        }

        public void Apply(Leaky state) => state.Add(amount);
    }

    internal sealed class Sound
    {
        private int _count;

        [JsonIgnore]
        private string? _cache;

        public int Count { get => _count; set => (_count, _cache) = (value, null); }

        public string Text => _cache ??= $"{_count}";

        [JsonObjectCreationHandling(JsonObjectCreationHandling.Populate)]
        public List<string> Filled { get; } = [];

        [JsonPropertyName("h")]
        public ConcurrentDictionary<string, DateTimeOffset> Hashed { get; set; } = [];

        [JsonIgnore]
        public object Scratch { get; } = new();

        public Point? Place { get; set; }

        public Shape? Shape { get; set; }

        public Stack<int> Stack { get; set; } = [];
    }

    internal readonly record struct Point(int X, int Y);

    internal record Shape;

    internal sealed record Circle(int Radius) : Shape;

    internal sealed class Fill : ICommand<Sound>
    {
        public required string Text { get; init; }

        public void Apply(Sound state)
        {
            state.Filled.Add(Text);
            (state.Hashed[Text], state.Place, state.Count) = (DateTimeOffset.UnixEpoch, new Point(1, 2), state.Count + 1);
        }
    }

    internal sealed record Spoil(bool IsDerived) : ICommand<Sound>
    {
        public void Apply(Sound state) => (state.Shape, state.Stack) = IsDerived ? (new Circle(1), []) : ((Shape?)null, new Stack<int>([1, 2]));
    }

    internal sealed class Retry
    {
        public int Limit { get; init; } = 3;

        public string? Label { get; init; } = "default";

        public int Count { get; set; }
    }

    internal sealed record Attempt : ICommand<Retry>
    {
        public void Apply(Retry state) => state.Count++;
    }

    [JsonSourceGenerationOptions(DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault)]
    [JsonSerializable(typeof(Retry)), JsonSerializable(typeof(Attempt))]
    internal sealed partial class OmittingTypes : JsonSerializerContext;

    internal union Choice(int, string);

    internal sealed class Ballot
    {
        public int Votes { get; set; }
    }

    internal sealed record Choose(Choice Choice) : ICommand<Ballot>
    {
        public void Apply(Ballot state) => state.Votes++;
    }

    [JsonPolymorphic(InferClosedTypePolymorphism = true)]
    internal closed record Mode;

    internal sealed record Dimmed(int Level) : Mode;

    internal sealed class Lamp
    {
        public Mode? Mode { get; set; }
    }

    internal sealed record Turn(Mode Mode) : ICommand<Lamp>
    {
        public void Apply(Lamp state) => state.Mode = Mode;
    }

    internal sealed record Brighten(int Level) : ICommand<Lamp>
    {
        public int Level { get; } = Level * 2;

        public void Apply(Lamp state) => state.Mode = new Dimmed(Level);
    }

    [JsonSerializable(typeof(Ballot)), JsonSerializable(typeof(Choose)), JsonSerializable(typeof(Lamp)), JsonSerializable(typeof(Turn))]
    [JsonSerializable(typeof(Names)), JsonSerializable(typeof(Greet)), JsonSerializable(typeof(Stock)), JsonSerializable(typeof(Entangle))]
    [JsonSerializable(typeof(Leaky)), JsonSerializable(typeof(Touch)), JsonSerializable(typeof(Sound)), JsonSerializable(typeof(Fill))]
    [JsonSerializable(typeof(Spoil)), JsonSerializable(typeof(Brighten))]
    internal sealed partial class Types : JsonSerializerContext;
}
