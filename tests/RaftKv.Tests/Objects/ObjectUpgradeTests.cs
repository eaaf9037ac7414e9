using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftKv.Objects;
using RaftKv.Tests.Objects.Upgrades;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Objects;

/// <summary>Source: docs/using/object-versions.md. Several builds of an application share an object, in virtual time.</summary>
public sealed partial class ObjectUpgradeTests
{
    private const long Second = 1_000_000;

    private readonly StoreWorld _world = new(seed: 1);

    internal enum Status1 { Open, Paid }

    internal enum Status2 { Open, Paid, Refunded }

    internal enum Status3 { Open, Expired, Paid }

    [Fact]
    public void A_new_optional_argument_can_have_a_value_only_when_all_replicas_know_it()
    {
        (ReplicatedObject<Shop1> old, ReplicatedObject<Shop2> canary) = (Open<Shop1, Json1>(0), Open<Shop2, Json2>(1));

        Run(canary.ExecuteAsync(new Sell2(1)));
        RaftKvException refused = Assert.Throws<RaftKvException>(() => Run(canary.ExecuteAsync(new Sell2(1, "half"))));

        Assert.Equal((WriteOutcome.NotApplied, RaftKvError.FormatNotActive), (refused.Outcome, refused.Error));
        Assert.Contains("member 1 runs a build that cannot read Sell.Coupon", refused.Message, StringComparison.Ordinal);
        Assert.Equal((1, null), (_world.Run(old.QueryAsync(shop => shop.Sold)), old.Fault));
        old.Dispose();
        _world.Cluster.Run(Second);
        Run(canary.ExecuteAsync(new Sell2(1, "half")));
    }

    [Theory]
    [InlineData("command", "the command Configure")]
    [InlineData("number", "Sell.Fee")]
    [InlineData("enum", "this enum value in Sell.Status")]
    [InlineData("range", "the type of Sell.Count")]
    public void A_command_that_a_running_replica_cannot_read_is_rejected_without_affecting_other_commands(string kind, string reason)
    {
        (ReplicatedObject<Shop2> canary, ReplicatedObject<Shop1> old) = (Open<Shop2, Json2>(1), Open<Shop1, Json1>(0));
        ICommand<Shop2> command = kind switch
        {
            "command" => new Configure("sale"),
            "number" => new Sell2(1, Fee: 0),
            "enum" => new Sell2(1, Status: Status2.Refunded),
            _ => new Sell2(1L << 40),
        };

        Task[] calls = [.. new[] { new Sell2(1), command, new Sell2(2) }.Select(one => canary.ExecuteAsync(one).AsTask())];
        _world.Cluster.RunUntil(() => calls.All(call => call.IsCompleted));

        Assert.Contains($"cannot read {reason}.", calls[1].Exception?.InnerException?.Message, StringComparison.Ordinal);
        Assert.Equal(3, _world.Run(old.QueryAsync(shop => shop.Sold)));
    }

    [Fact]
    public void An_old_replica_whose_member_is_down_does_not_block_new_commands()
    {
        int follower = _world.Cluster.Nodes[0] == _world.Cluster.Leader ? 2 : 0;
        Open<Shop1, Json1>(follower);
        ReplicatedObject<Shop2> canary = Open<Shop2, Json2>(1);

        _world.Cluster.Nodes[follower].Pause();
        _world.Cluster.Run(10 * Second);

        Run(canary.ExecuteAsync(new Configure("sale")));
    }

    [Fact]
    public void Added_properties_keep_their_initializers_and_do_not_block_a_rollback_while_unset()
    {
        using (ReplicatedObject<Shop1> first = Open<Shop1, Json1>(0))
        {
            Run(first.ExecuteAsync(new Sell1(2)));
            Run(first.SnapshotAsync());
        }
        using (ReplicatedObject<Shop2> second = Open<Shop2, Json2>(0))
        {
            Assert.Equal((10, 0, 3), _world.Run(second.QueryAsync(shop => (shop.Limit, shop.Waiting.Count, shop.Orders[0].Priority))));
            Run(second.SnapshotAsync());
        }

        ReplicatedObject<Shop1> again = Open<Shop1, Json1>(0);
        Run(again.ExecuteAsync(new Sell1(1)));
        Run(again.SnapshotAsync());

        Assert.Equal((3, null), (_world.Run(again.QueryAsync(shop => shop.Sold)), again.Warning));
    }

    [Fact]
    public void After_a_rollback_the_old_build_runs_and_preserves_the_data_of_the_new_build()
    {
        using (ReplicatedObject<Shop2> second = Open<Shop2, Json2>(0))
        {
            Run(second.ExecuteAsync(new Configure("sale")));
            Run(second.SnapshotAsync());
        }
        using (ReplicatedObject<Shop1> first = Open<Shop1, Json1>(0))
        {
            Run(first.ExecuteAsync(new Sell1(2)));
            Assert.Throws<InvalidOperationException>(() => Run(first.SnapshotAsync()));
            _world.Cluster.Run(60 * Second);
            Assert.Contains("has values for Shop1.Banner", first.Warning, StringComparison.Ordinal);
        }

        Assert.Equal(("sale", 2L), _world.Run(Open<Shop2, Json2>(0).QueryAsync(shop => (shop.Banner, shop.Sold))));
    }

    [Fact]
    public void A_value_in_a_new_property_survives_snapshots_requested_by_an_old_leader()
    {
        int leader = _world.Cluster.Nodes.ToList().IndexOf(_world.Cluster.Leader!);
        (ReplicatedObject<Bank1> old, ReplicatedObject<Bank2> canary) = (Open<Bank1, Bank1Json>(leader), Open<Bank2, Bank2Json>((leader + 1) % 3));

        Run(old.ExecuteAsync(new Pay("1", "a", 1)));
        _world.Cluster.Run(30 * Second);
        Run(old.ExecuteAsync(new Pay("2", "a", 1)));
        Run(old.SnapshotAsync());

        Assert.Equal(2, _world.Run(canary.QueryAsync(bank => bank.Payments)));
        Assert.Equal(2, _world.Run(Open<Bank2, Bank2Json>(leader).QueryAsync(bank => bank.Payments)));
        Assert.Equal((null, null), (old.Warning, canary.Warning));
    }

    [Fact]
    public void A_build_that_renumbers_an_enum_or_renames_a_property_stops_and_explains_the_fix()
    {
        ReplicatedObject<Shop1> old = Open<Shop1, Json1>(0);
        Run(old.ExecuteAsync(new Sell1(2, Status1.Paid)));
        Run(old.SnapshotAsync());

        RaftKvException renumbered = Assert.Throws<RaftKvException>(() => Open<Renumbered, OtherJson>(1));
        RaftKvException renamed = Assert.Throws<RaftKvException>(() => Open<Renamed, OtherJson>(2));

        Assert.Contains("Renumbered.Last is numbered differently", renumbered.Message, StringComparison.Ordinal);
        Assert.Contains("(Paid = 1)", renumbered.Message, StringComparison.Ordinal);
        Assert.Contains(
            "Renamed.Sold, a property that this build does not have. If the property was renamed", renamed.Message, StringComparison.Ordinal);
        Run(old.ExecuteAsync(new Sell1(1)));
        Run(old.SnapshotAsync());
    }

    [Fact]
    public void A_stored_zero_stays_zero_when_a_later_build_adds_an_initializer()
    {
        using (ReplicatedObject<Shop1> first = Open<Shop1, Json1>(0))
            Run(first.SnapshotAsync());

        Assert.Equal(0, _world.Run(Open<Initialized, OtherJson>(0).QueryAsync(shop => shop.Sold)));
    }

    [Fact]
    public void A_failed_command_stays_without_effect_in_a_build_that_fixes_the_bug()
    {
        (ReplicatedObject<Bank1> buggy, ReplicatedObject<Bank2> running) = (Open<Bank1, Bank1Json>(0), Open<Bank2, Bank2Json>(1));
        Run(buggy.ExecuteAsync(new Pay("good", "a", 1)));

        Assert.Throws<ArgumentOutOfRangeException>(() => Run(buggy.ExecuteAsync(new Pay("bad", "a", 0))));

        Assert.All([running, Open<Bank2, Bank2Json>(2)], bank => Assert.Equal(["good"], _world.Run(bank.QueryAsync(state => state.Notes.ToList()))));
    }

    [Fact]
    public void A_command_that_needs_the_new_build_has_one_outcome_and_stops_no_replica()
    {
        (ReplicatedObject<Bank1> old, ReplicatedObject<Bank2> canary) = (Open<Bank1, Bank1Json>(0), Open<Bank2, Bank2Json>(1));
        List<string> acknowledged = [];
        for (int i = 0; i < 20; i++)
        {
            Task call = canary.ExecuteAsync(new Pay($"{i}", "a", 0)).AsTask();
            _world.Cluster.RunUntil(() => call.IsCompleted || old.Fault is not null);
            if (call.IsCompletedSuccessfully)
                acknowledged.Add($"{i}");
            else
                Assert.Equal(WriteOutcome.NotApplied, Assert.IsType<RaftKvException>(call.Exception?.InnerException).Outcome);

            Assert.Equal(acknowledged, _world.Run(old.QueryAsync(bank => bank.Notes.ToList())));
            Assert.Equal(acknowledged, _world.Run(canary.QueryAsync(bank => bank.Notes.ToList())));
        }
        Assert.Equal((null, null, null), (old.Fault, old.Warning, canary.Warning));
    }

    [Fact]
    public void A_command_that_an_old_replica_skips_by_snapshot_is_reported_as_applied()
    {
        int leader = _world.Cluster.Nodes.ToList().IndexOf(_world.Cluster.Leader!);
        (ReplicatedObject<Bank1> old, ReplicatedObject<Bank2> canary) = (Open<Bank1, Bank1Json>((leader + 1) % 3), Open<Bank2, Bank2Json>(leader));
        List<WriteOutcome> lost = [];
        for (int i = 0; i < 20; i++)
        {
            _ = canary.ExecuteAsync(new Pay($"fixed{i}", "a", 0)).AsTask();
            Task call = old.ExecuteAsync<int>(new Pay($"{i}", "a", 1)).AsTask();
            _world.Cluster.RunUntil(() => call.IsCompleted);
            if (call.Exception?.InnerException is RaftKvException failure)
                lost.Add(failure.Outcome);

            Assert.True(_world.Run(old.QueryAsync(bank => bank.Notes.Contains($"{i}"))));
        }
        Assert.Equal([WriteOutcome.Applied], lost.Distinct());
    }

    [Fact]
    public void A_rolled_back_replica_gets_a_snapshot_and_blocks_commands_that_it_cannot_read()
    {
        ReplicatedObject<Shop2> newer = Open<Shop2, Json2>(1);
        Run(newer.ExecuteAsync(new Sell2(2, "half")));

        ReplicatedObject<Shop1> old = Open<Shop1, Json1>(0);

        Assert.Equal(2, _world.Run(old.QueryAsync(shop => shop.Sold)));
        Assert.Equal(RaftKvError.FormatNotActive, Assert.Throws<RaftKvException>(() => Run(newer.ExecuteAsync(new Sell2(1, "half")))).Error);
    }

    [Fact]
    public void The_last_replica_of_a_build_leaves_a_snapshot_that_the_old_build_opens()
    {
        using (ReplicatedObject<Shop2> newer = Open<Shop2, Json2>(0))
        {
            Run(newer.ExecuteAsync(new Sell2(2, "half")));
            Run(newer.SnapshotBeforeStopAsync(default));
        }

        Assert.Equal(2, _world.Run(Open<Shop1, Json1>(0).QueryAsync(shop => shop.Sold)));
    }

    [Fact]
    public void A_command_that_throws_only_on_replay_is_kept_if_a_replica_applied_it()
    {
        ReplicatedObject<Shop1> first = Open<Shop1, Json1>(0);
        Run(first.ExecuteAsync(new SellOnce(Guid.NewGuid())));

        ReplicatedObject<Shop1> restarted = Open<Shop1, Json1>(1);

        Assert.All([first, restarted], shop => Assert.Equal(1, _world.Run(shop.QueryAsync(state => state.Sold))));
    }

    [Fact]
    public void Other_replicas_record_the_failure_of_a_command_whose_sender_stopped_first()
    {
        ReplicatedObject<Bank1>[] banks = [.. Enumerable.Range(0, 3).Select(Open<Bank1, Bank1Json>)];
        _world.Cluster.Run(Second);

        _ = banks[0].ExecuteAsync(new Pay("bad", "a", 0)).AsTask();
        banks[0].Dispose();
        _world.Cluster.Run(Second / 2);

        Assert.Equal(0, _world.Run(banks[1].ExecuteAsync<int>(new Pay("good", "a", 1))));
        Assert.Equal(["good"], _world.Run(Open<Bank2, Bank2Json>(0).QueryAsync(bank => bank.Notes.ToList())));
    }

    [Fact]
    public void A_replica_that_throws_on_an_acknowledged_command_is_faulted_until_an_operator_skips_it()
    {
        using (ReplicatedObject<Bank2> lenient = Open<Bank2, Bank2Json>(0))
            Run(lenient.ExecuteAsync(new Pay("zero", "a", 0)));
        ObjectOperations operations = Store(1).ReplicatedObjects;
        ReplicatedObject<Bank1> strict = Store(1).OpenObject<Bank1, Bank1Json>("shop");
        _world.Cluster.RunUntil(() => strict.Fault is not null);
        JsonElement listed = JsonDocument.Parse(_world.Run(new ValueTask<Stream>(operations.ReadLogAsync("shop")))).RootElement[0];
        string position = listed.GetProperty("position").GetString()!;

        Assert.Contains($"The Pay at {position} throws ArgumentOutOfRangeException on this replica", strict.Fault!.Message, StringComparison.Ordinal);
        Assert.Throws<RaftKvException>(() => Run(operations.SkipCommandAsync("shop", "1.7")));
        Run(operations.SkipCommandAsync("shop", position));

        _world.Cluster.RunUntil(() => strict.Fault is null);
        Assert.Equal(0, _world.Run(strict.QueryAsync(bank => bank.Notes.Count)));
    }

    [Fact]
    public void A_failed_command_stops_no_replica_if_its_build_stops_before_recording_the_failure()
    {
        (ReplicatedObject<Bank1> last, ReplicatedObject<Bank2> next) = (Open<Bank1, Bank1Json>(0), Open<Bank2, Bank2Json>(1));
        _world.Cluster.Run(Second);

        Task call = last.ExecuteAsync(new Pay("bad", "a", -1)).AsTask();
        last.Dispose();
        _world.Cluster.Run(10 * Second);

        Assert.Equal(WriteOutcome.Unknown, Assert.IsType<RaftKvException>(call.Exception?.InnerException).Outcome);
        Assert.Equal(1, _world.Run(Store(1).CountAsync(new ObjectKeyLayout("shop").FailureKeys)));
        Assert.Equal(0, _world.Run(next.QueryAsync(bank => bank.Notes.Count)));
    }

    [Fact]
    public void A_migration_runs_once_all_replicas_know_it_and_then_rejects_older_builds()
    {
        (ReplicatedObject<Bank2> old, ReplicatedObject<Bank3> canary) = (Open<Bank2, Bank2Json>(0), Open<Bank3, Bank3Json>(1));
        Run(canary.ExecuteAsync(new Pay("1", "a", 1)));
        _world.Cluster.Run(30 * Second);
        Assert.Equal((0, 1L), _world.Run(canary.QueryAsync(bank => (bank.Version, bank.Accounts["a"]))));

        old.Dispose();
        ReplicatedObject<Bank3> last = Open<Bank3, Bank3Json>(0);
        Run(last.ExecuteAsync(new Pay("2", "a", 1)));

        Assert.All([canary, last], bank => Assert.Equal((1, 200L), _world.Run(bank.QueryAsync(state => (state.Version, state.Accounts["a"])))));
        Assert.Contains("migrated to version 1", Assert.Throws<RaftKvException>(() => Open<Bank2, Bank2Json>(2)).Message, StringComparison.Ordinal);
        Run(last.SnapshotAsync());
        Assert.Contains("migrated to version 1", Assert.Throws<RaftKvException>(() => Open<Bank2, Bank2Json>(2)).Message, StringComparison.Ordinal);
        Assert.Equal(200, _world.Run(Open<Bank3, Bank3Json>(2).QueryAsync(bank => bank.Accounts["a"])));
    }

    [Fact]
    public void A_migration_that_throws_is_reported_and_the_old_build_can_still_use_the_state()
    {
        ReplicatedObject<Broken> broken = Open<Broken, OtherJson>(0);

        Assert.Contains("to version 1 threw NotSupportedException", broken.Warning, StringComparison.Ordinal);
        Assert.Equal(0, _world.Run(broken.QueryAsync(shop => shop.Sold)));
        broken.Dispose();
        Run(Open<Shop1, Json1>(1).ExecuteAsync(new Sell1(1)));
    }

    [Fact]
    public void Idle_replicas_stop_following_the_store_and_still_see_every_command()
    {
        ReplicatedObject<Shop1>[] shops = [.. Enumerable.Range(0, 20).Select(i => Store(0).OpenObject<Shop1, Json1>($"shop{i}"))];
        ReplicatedObject<Shop1> writer = Store(1).OpenObject<Shop1, Json1>("shop7");
        for (int round = 1; round <= 2; round++)
        {
            _world.Cluster.Run(60 * Second);
            Assert.Equal(0, Store(0).ReplicatedObjects.ActiveRunnerCount);
            long revision = _world.Run(Store(1).PutAsync("other", "key")).Revision;
            if (round == 2)
                Run(Store(1).CompactAsync(revision));

            Run(writer.ExecuteAsync(new Sell1(1)));
            _world.Cluster.Run(Second / 2);

            Assert.Equal(round, _world.Run(shops[7].QueryAsync(shop => shop.Sold, serializable: true)));
            Assert.Equal(1, Store(0).ReplicatedObjects.ActiveRunnerCount);
        }
    }

    private KeyValueStore Store(int member) => _world.Store(_world.Cluster.Nodes[member]);

    private ReplicatedObject<TState> Open<TState, TContext>(int member)
        where TState : class, new()
        where TContext : JsonSerializerContext
    {
        ReplicatedObject<TState> replica = Store(member).OpenObject<TState, TContext>("shop");
        _world.Run(replica.QueryAsync(_ => 0));
        return replica;
    }

    private void Run(ValueTask call) => Run(call.AsTask());

    private void Run(Task call)
    {
        _world.Cluster.RunUntil(() => call.IsCompleted);
        call.GetAwaiter().GetResult();
    }

    internal sealed record Order1(long Count);

    internal sealed record Order2(long Count)
    {
        public int Priority { get; init; } = 3;
    }

    internal class Shop1
    {
        public int Sold { get; set; }

        public Status1 Last { get; set; }

        public List<Order1> Orders { get; set; } = [];
    }

    internal sealed class Shop2
    {
        public long Sold { get; set; }

        public Status2 Last { get; set; }

        public List<Order2> Orders { get; set; } = [];

        public string? Banner { get; set; }

        public int Limit { get; init; } = 10;

        public List<string> Waiting { get; init; } = [];

        public bool IsSoldOut => Sold >= Limit;
    }

    internal sealed record Renumbered
    {
        public Status3 Last { get; set; }
    }

    internal sealed record Renamed
    {
        public int Total { get; set; }
    }

    internal sealed record Initialized
    {
        public int Sold { get; set; } = 5;
    }

    internal sealed class Broken : Shop1, IVersionedState
    {
        public int Version { get; set; }

        public int LatestVersion => 1;

        public void MigrateTo(int version) => throw new NotSupportedException($"{Sold = 7}");
    }

    internal sealed record Sell1(int Count, Status1 Status = Status1.Open) : ICommand<Shop1>
    {
        public void Apply(Shop1 state) => (state.Sold, state.Last, state.Orders) = (state.Sold + Count, Status, [new(Count)]);
    }

    internal sealed record Sell2(long Count, string? Coupon = null, int Fee = 5, Status2 Status = Status2.Open) : ICommand<Shop2>
    {
        public void Apply(Shop2 state) => (state.Sold, state.Last, state.Orders) = (state.Sold + Count, Status, [new(Count)]);
    }

    // Stands for a command that compares a deadline with the clock.
    internal sealed record SellOnce(Guid Id) : ICommand<Shop1>
    {
        private static readonly ConcurrentDictionary<Guid, bool> Seen = new();

        public void Apply(Shop1 state) => state.Sold += Seen.TryAdd(Id, true) ? 1 : throw new TimeoutException();
    }

    internal sealed record Configure(string Banner) : ICommand<Shop2>
    {
        public void Apply(Shop2 state) => state.Banner = Banner;
    }

    internal sealed record Ignore : ICommand<Renumbered>, ICommand<Renamed>, ICommand<Initialized>, ICommand<Broken>
    {
        public void Apply(Renumbered state) => state.Last = default;

        public void Apply(Renamed state) => state.Total = 0;

        public void Apply(Initialized state) => state.Sold = 0;

        public void Apply(Broken state) => state.Sold++;
    }

    [JsonSerializable(typeof(Shop1)), JsonSerializable(typeof(Sell1), TypeInfoPropertyName = "Sell"), JsonSerializable(typeof(SellOnce))]
    internal sealed partial class Json1 : JsonSerializerContext;

    [JsonSerializable(typeof(Shop2)), JsonSerializable(typeof(Sell2), TypeInfoPropertyName = "Sell"), JsonSerializable(typeof(Configure))]
    internal sealed partial class Json2 : JsonSerializerContext;

    [JsonSerializable(typeof(Renumbered)), JsonSerializable(typeof(Renamed)), JsonSerializable(typeof(Initialized))]
    [JsonSerializable(typeof(Broken)), JsonSerializable(typeof(Ignore), TypeInfoPropertyName = "Sell")]
    internal sealed partial class OtherJson : JsonSerializerContext;
}
