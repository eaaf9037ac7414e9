using System.Collections.Immutable;
using System.Text.Json.Serialization;
using RaftKv.Objects;

namespace RaftKv.Tests.Objects;

/// <summary>Results that would give the caller a part of the live state.</summary>
public sealed partial class ObjectResultTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_query_that_returns_the_state_or_a_mutable_member_is_refused(bool serializable) => SimulatedMember.Run(async member =>
    {
        using ReplicatedObject<Shelf> shelf = member.Store.OpenObject<Shelf, ShelfJson>("shelf");
        await shelf.ExecuteAsync(new Add(1));
        (string Name, Func<Shelf, object> Query)[] queries =
        [
            ("Shelf itself", static state => state), ("Shelf.Items", static state => state.Items), ("Shelf.Items", static state => state.View),
            ("Shelf.Items", static state => state.Items.AsEnumerable()), ("Shelf.Slots", static state => state.Slots),
            ("Shelf.Owner", static state => state.Owner), ("Shelf.Index", static state => state.Index),
        ];

        foreach ((string name, Func<Shelf, object> query) in queries)
        {
            Exception refusal = await Assert.ThrowsAsync<InvalidOperationException>(async () => await shelf.QueryAsync(query, serializable));
            Assert.Matches($"{name}.*copy", refusal.Message);
        }
        await Assert.ThrowsAsync<InvalidOperationException>(async () => await shelf.FollowAsync(static state => state.Items).FirstAsync());
    });

    [Fact]
    public void Copies_and_immutable_members_are_returned() => SimulatedMember.Run(async member =>
    {
        using ReplicatedObject<Shelf> shelf = member.Store.OpenObject<Shelf, ShelfJson>("shelf");
        await shelf.ExecuteAsync(new Add(1));
        Func<Shelf, object>[] queries =
        [
            static state => state.Items.ToList(), static state => state.Name, static state => state.Frozen, static state => state.Label,
            static state => state.Replaced, static state => state.Address, static state => state.Empty.ToArray(), static state => state.Items.Count,
        ];

        foreach (Func<Shelf, object> query in queries)
            Assert.NotNull(await shelf.QueryAsync(query));
        Assert.Equal(1, Assert.Single(await shelf.FollowAsync(static state => state.Items.ToArray()).FirstAsync()));
    });

    [Fact]
    public void A_command_that_returns_a_mutable_member_takes_effect_and_its_caller_is_told_so() => SimulatedMember.Run(async member =>
    {
        using ReplicatedObject<Shelf> shelf = member.Store.OpenObject<Shelf, ShelfJson>("shelf");
        using ReplicatedObject<Shelf> other = member.Store.OpenObject<Shelf, ShelfJson>("shelf");

        Exception refusal = await Assert.ThrowsAsync<InvalidOperationException>(async () => await shelf.ExecuteAsync(new AddAndList(7)));

        Assert.Matches("AddAndList took effect.*Shelf.Items", refusal.Message);
        Assert.Equal(7, Assert.Single(await other.QueryAsync(static state => state.Items.ToArray())));
        Assert.Equal(7, Assert.Single(await shelf.ExecuteAsync(new TakeAll())));
    });

    internal sealed class Shelf
    {
        public List<int> Items { get; set; } = [];

        [JsonIgnore]
        public IReadOnlyList<int> View => Items;

        [JsonIgnore]
        public Dictionary<int, int> Index { get; } = [];

        public int[] Slots { get; set; } = [0];

        public int[] Empty { get; set; } = [];

        public Person Owner { get; set; } = new();

        public string Name { get; set; } = "shelf";

        public Uri Address { get; set; } = new("https://example.com/");

        public Sticker Label { get; set; } = new("new");

        public ImmutableList<int> Frozen { get; set; } = [1];

        public IReadOnlyList<int> Replaced { get; set; } = new List<int> { 1 };
    }

    internal sealed class Person
    {
        public int Age { get; set; }
    }

    internal sealed record Sticker(string Text);

    internal sealed record Add(int Item) : ICommand<Shelf>
    {
        public void Apply(Shelf state) => state.Items.Add(Item);
    }

    internal sealed record AddAndList(int Item) : ICommand<Shelf, List<int>>
    {
        public List<int> Apply(Shelf state)
        {
            state.Items.Add(Item);
            return state.Items;
        }
    }

    internal sealed record TakeAll : ICommand<Shelf, List<int>>
    {
        public List<int> Apply(Shelf state)
        {
            List<int> taken = state.Items;
            state.Items = [];
            return taken;
        }
    }

    [JsonSerializable(typeof(Shelf))]
    [JsonSerializable(typeof(Add))]
    [JsonSerializable(typeof(AddAndList))]
    [JsonSerializable(typeof(TakeAll))]
    internal sealed partial class ShelfJson : JsonSerializerContext;
}
