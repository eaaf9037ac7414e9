using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;

namespace RaftKv.Integrations.Tests.Silos;

/// <summary>Source: Orleans' documentation of grain persistence and IGrainStorage.</summary>
public abstract class GrainStorageTests(bool isRemote) : ProviderTests(isRemote)
{
    private static readonly GrainId Cart = GrainId.Create("cart", "ada");

    private IGrainStorage Storage => field ??= Silo().GetRequiredKeyedService<IGrainStorage>("s");

    [Fact]
    public async Task A_grain_state_does_not_exist_before_it_is_written_or_after_it_is_cleared()
    {
        GrainState<List<string>> state = await ReadAsync(Storage);
        Assert.Equal((false, null, 0), (state.RecordExists, state.ETag, state.State!.Count));
        await Storage.ClearStateAsync("items", Cart, state);

        state.State.Add("tea");
        await Storage.WriteStateAsync("items", Cart, state);

        Assert.True(state.RecordExists);
        Assert.Equivalent(state, await ReadAsync(Storage), strict: true);
        Assert.Equal(["orleans/shop/state/cart/ada/items"], await Test.KeysAsync());
        await Storage.ClearStateAsync("items", Cart, state);
        Assert.Equal((false, null, 0), (state.RecordExists, state.ETag, state.State.Count));
        Assert.Empty(await Test.KeysAsync());
    }

    [Fact]
    public async Task A_stale_or_missing_ETag_fails_writes_and_clears_even_on_recreated_state()
    {
        GrainState<List<string>> winner = new(["tea"]);
        await Storage.WriteStateAsync("items", Cart, winner);
        GrainState<List<string>> stale = await ReadAsync(Storage);
        await Storage.ClearStateAsync("items", Cart, winner);
        await Assert.ThrowsAsync<InconsistentStateException>(() => Storage.WriteStateAsync("items", Cart, stale));
        await Storage.WriteStateAsync("items", Cart, winner);

        foreach (GrainState<List<string>> loser in (GrainState<List<string>>[])[stale, new(["milk"]), new(["milk"], "not an etag")])
        {
            InconsistentStateException conflict =
                await Assert.ThrowsAsync<InconsistentStateException>(() => Storage.WriteStateAsync("items", Cart, loser));
            Assert.Equal((winner.ETag, loser.ETag), (conflict.StoredEtag, conflict.CurrentEtag));
            await Assert.ThrowsAsync<InconsistentStateException>(() => Storage.ClearStateAsync("items", Cart, loser));
        }
        Assert.Equivalent(winner, await ReadAsync(Storage), strict: true);
    }

    [Fact]
    public async Task State_is_separated_by_service_grain_and_name_but_shared_between_clusters()
    {
        await Storage.WriteStateAsync("items", Cart, new GrainState<List<string>>(["tea"]));

        // A write without an ETag fails if its key is taken.
        await Storage.WriteStateAsync("b/c", GrainId.Create("t", "a"), new GrainState<int>(1));
        await Storage.WriteStateAsync("c", GrainId.Create("t", "a/b"), new GrainState<int>(2));
        await Storage.WriteStateAsync("c", GrainId.Create("t/a", "b"), new GrainState<int>(3));

        Assert.False((await ReadAsync(Silo(service: "bank").GetRequiredKeyedService<IGrainStorage>("s"))).RecordExists);
        Assert.Equal(["tea"], (await ReadAsync(Silo(cluster: "green").GetRequiredKeyedService<IGrainStorage>("s"))).State);
    }

    [Fact]
    public async Task After_a_write_with_an_unknown_outcome_the_state_must_be_read_again()
    {
        Interposed store = new(Test.Store) { After = _ => Task.FromException(new RaftKvException("Timed out.", WriteOutcome.Unknown)) };
        IGrainStorage storage = Silo(store: store).GetRequiredKeyedService<IGrainStorage>("s");
        GrainState<List<string>> state = new(["tea"]);

        OrleansException unknown = await Assert.ThrowsAsync<OrleansException>(() => storage.WriteStateAsync("items", Cart, state));

        Assert.Contains("may have been applied", unknown.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<InconsistentStateException>(() => Storage.WriteStateAsync("items", Cart, state));
        Assert.Equal(["tea"], (await ReadAsync(Storage)).State);
    }

    [Fact]
    public async Task An_oversized_state_is_rejected_with_its_key_and_the_old_state_is_kept()
    {
        GrainState<List<string>> state = new(["tea"]);
        await Storage.WriteStateAsync("items", Cart, state);
        state.State!.Add(new string('x', 1_600_000));

        OrleansException refusal = await Assert.ThrowsAsync<OrleansException>(() => Storage.WriteStateAsync("items", Cart, state));

        Assert.Matches("^Cannot write the grain state orleans/shop/state/cart/ada/items, and nothing was changed.*(bytes|large)", refusal.Message);
        Assert.Equal(["tea"], (await ReadAsync(Storage)).State);
        state.State.RemoveAt(1);
        await Storage.WriteStateAsync("items", Cart, state);
    }

    private static async Task<GrainState<List<string>>> ReadAsync(IGrainStorage storage)
    {
        GrainState<List<string>> state = new(["left over"], "left over") { RecordExists = true };
        await storage.ReadStateAsync("items", Cart, state);
        return state;
    }

    public sealed class Embedded() : GrainStorageTests(isRemote: false);

    public sealed class Remote() : GrainStorageTests(isRemote: true);
}
