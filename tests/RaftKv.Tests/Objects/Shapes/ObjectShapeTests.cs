using System.Text.Json.Serialization;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Objects.Shapes;

/// <summary>Every shape of state behaves the same with and without snapshots. One that JSON would change is named, and gets no snapshot.</summary>
public sealed class ObjectShapeTests
{
    [Fact]
    public Task Unsafe_state_shapes_are_detected_with_default_options() => CheckAllAsync<PlainJson>();

    [Long]
    [Fact]
    public Task Unsafe_state_shapes_are_detected_with_web_options_and_enum_names() => CheckAllAsync<WebJson>();

    [Long]
    [Fact]
    public Task Unsafe_state_shapes_are_detected_with_default_values_omitted() => CheckAllAsync<SparseJson>();

    [Long]
    [Fact]
    public Task Unsafe_state_shapes_are_detected_with_nulls_omitted_and_named_floating_point_values() => CheckAllAsync<LenientJson>();

    [Fact]
    public async Task A_member_with_an_unsafe_type_is_reported_before_the_first_command()
    {
        await using OneMember member = await OneMember.OpenAsync();

        Assert.Contains("loses WithLedger.Ledgers[].Balance. Use a class", member.Store.OpenObject<WithLedger, PlainJson>("a").Warning);
        Assert.Contains("WithObject.Bag[] is declared as object", member.Store.OpenObject<WithObject, PlainJson>("b").Warning);
        Assert.Contains("the value of WithSeededList.Seeded.", member.Store.OpenObject<WithSeededList, PlainJson>("c").Warning);
        Assert.Equal(
            "WithDefaultArray.Tags is a default ImmutableArray, which JSON cannot write. Initialize it with [].",
            Assert.Throws<ArgumentException>(() => member.Store.OpenObject<WithDefaultArray, PlainJson>("d")).Message);
    }

    private static async Task CheckAllAsync<TContext>()
        where TContext : JsonSerializerContext
    {
        await using OneMember member = await OneMember.OpenAsync();
        KeyValueStore store = member.Store;
        await CheckAsync<Numbers, TContext>(store, null);
        await CheckAsync<Values, TContext>(store, null);
        await CheckAsync<Containers, TContext>(store, null);
        await CheckAsync<Immutables, TContext>(store, null);
        await CheckAsync<Nested, TContext>(store, null);
        await CheckAsync<WithLedger, TContext>(store, ".Balance");
        await CheckAsync<WithObject, TContext>(store, "WithObject.Bag");
        await CheckAsync<WithStack, TContext>(store, "WithStack.Undo");
        await CheckAsync<WithHiddenSet, TContext>(store, "WithHiddenSet.Seen");
        await CheckAsync<WithHiddenOrder, TContext>(store, "WithHiddenOrder.Ranks");
        await CheckAsync<WithSharedRow, TContext>(store, "WithSharedRow.Grid");
        await CheckAsync<WithSharedCell, TContext>(store, "WithSharedCell.Cells");
        await CheckAsync<WithLiveView, TContext>(store, "WithLiveView.View");
        await CheckAsync<WithSeededList, TContext>(store, "WithSeededList.Seeded");
        await CheckAsync<WithBrokenText, TContext>(store, "WithBrokenText.Text");
        await CheckAsync<WithRounding, TContext>(store, "WithRounding.Price");
        await CheckAsync<WithComputed, TContext>(store, "WithComputed.Highest");
        await CheckAsync<WithDefaultArray, TContext>(store, typeof(TContext) == typeof(SparseJson) ? null : "WithDefaultArray.Tags");
        await CheckAsync<WithInfinity, TContext>(store, typeof(TContext) == typeof(LenientJson) ? null : "WithInfinity.Rate");
    }

    // The model is a plain instance that is never serialized.
    private static async Task CheckAsync<TSample, TContext>(KeyValueStore store, string? unsafeMember)
        where TSample : Sample, new()
        where TContext : JsonSerializerContext
    {
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(3); seed++)
        {
            (SplittableRandom random, TSample model, string name) = (new(seed), new(), $"{typeof(TSample).Name}{seed}");
            string named = "";
            try
            {
                using ReplicatedObject<TSample> replica = store.OpenObject<TSample, TContext>(name);
                for (int step = 1; step <= 10; step++)
                {
                    int n = random.Next(40);
                    model.Step(n);
                    await replica.ExecuteAsync(new Step<TSample>(n));
                    if (step == 8 || random.Chance(0.4))
                        named += (await Record.ExceptionAsync(() => replica.SnapshotAsync()))?.Message;
                    Assert.Equal(model.Observe(), await replica.QueryAsync(state => state.Observe()));
                }
                using ReplicatedObject<TSample> restarted = store.OpenObject<TSample, TContext>(name);
                Assert.Equal(model.Observe(), await restarted.QueryAsync(state => state.Observe()));
                named += replica.Warning;
            }
            catch (ArgumentException refused)
            {
                named = refused.Message;
            }
            Assert.True(unsafeMember is null ? named.Length == 0 : named.Contains(unsafeMember, StringComparison.Ordinal), $"{name}: {named}");
        }
    }
}
