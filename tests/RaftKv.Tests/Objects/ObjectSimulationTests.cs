using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Testing.Scenarios;
using RaftKv.Testing.Stores;
using RaftKv.Testing.World;
using RaftKv.Tests.Support;
using static RaftKv.Tests.Objects.ReplicatedObjectTests;

namespace RaftKv.Tests.Objects;

/// <summary>The bank of the other tests, unchanged, on simulated members.</summary>
public sealed class ObjectSimulationTests
{
    [Fact]
    public void Under_faults_money_is_conserved_commands_apply_once_and_queries_see_acknowledged_writes() =>
        new Simulation(() => new BankWorkload()).Check(1, (ulong)Seeds.QuickRounds(20));

    [Fact(Explicit = true), Long]
    public void Bank_invariants_hold_for_many_seeds()
    {
        Simulation simulation = new(() => new BankWorkload());
        Assert.All(Enumerable.Range(21, 400), seed => Assert.Null(simulation.Run((ulong)seed).Failure));
    }

    [Long]
    [Fact]
    public void A_seed_runs_the_same_way_twice()
    {
        Simulation simulation = new(() => new BankWorkload());
        Assert.All<ulong>([1, 2, 3], seed => Assert.Equal(simulation.Run(seed).TraceHash, simulation.Run(seed).TraceHash));
    }

    [Long]
    [Fact]
    public void A_command_that_reads_the_clock_fails_the_simulation() =>
        Assert.Contains("is not deterministic", new Simulation(() => new BankWorkload(readsClock: true)).Run(3).Failure, StringComparison.Ordinal);

    [Long]
    [Fact]
    public void An_idle_object_is_reduced_to_one_snapshot_and_then_writes_nothing()
    {
        StoreWorld world = new(seed: 1);
        ReplicatedObject<Bank>[] banks = [.. world.Cluster.Nodes.Select(node => Open(world.Store(node)))];
        KeyValueStore store = world.Store(world.Cluster.Nodes[0]);
        for (int i = 0; i < 9; i++)
            world.Run(banks[i % 3].ExecuteAsync(new Transfer("reserve", "a", 1)));

        world.Cluster.Run(20_000_000);
        long revision = store.Status.Revision;
        world.Cluster.Run(60_000_000);

        // The header, a chunk, the counter, the settled revision, the schema and three declarations.
        Assert.Equal((8, revision), (world.Run(store.CountAsync(KeyRange.All)), store.Status.Revision));
        Assert.Equal(9, world.Run(Open(store).QueryAsync(state => state.Accounts["a"])));
    }

    [Fact]
    public void Without_quorum_sent_commands_have_unknown_outcomes_and_queued_ones_are_not_applied()
    {
        StoreWorld world = new(seed: 2);
        SimulatedNode leader = world.Cluster.Leader!;
        ReplicatedObject<Bank> bank = Open(world.Store(leader));
        world.Run(bank.ExecuteAsync(new Transfer("reserve", "a", 1)));
        foreach (SimulatedNode other in world.Cluster.Nodes.Where(node => node != leader))
            other.Pause();

        Task<long>[] calls = [.. Enumerable.Range(0, 65_537).Select(_ => bank.ExecuteAsync(new Transfer("reserve", "a", 1)).AsTask())];

        Assert.Equal(RaftKvError.Busy, Failure(calls[^1]).Error);
        world.Cluster.Run(11_000_000);
        Assert.Equal((WriteOutcome.Unknown, WriteOutcome.NotApplied), (Failure(calls[0]).Outcome, Failure(calls[^2]).Outcome));
        Assert.True(calls.All(call => call.Exception?.InnerException is RaftKvException));
        Assert.Equal(1, world.Run(bank.QueryAsync(state => state.Accounts["a"], serializable: true)));
    }

    private static RaftKvException Failure(Task call) => Assert.IsType<RaftKvException>(call.Exception?.InnerException);

    private sealed class BankWorkload(bool readsClock = false) : ObjectWorkload<Bank>
    {
        private readonly List<string> _acknowledged = [];
        private readonly HashSet<string> _refused = [];
        private int _notes;

        protected override ReplicatedObject<Bank> Open(KeyValueStore store) => ReplicatedObjectTests.Open(store);

        protected override async Task ActAsync(ReplicatedObject<Bank> replica, SplittableRandom random)
        {
            string account = $"a{random.Next(4)}";
            switch (random.Next(6))
            {
                case 0:
                    await replica.ExecuteAsync(readsClock ? new ReadClock() : new Close(account));
                    break;
                case 1:
                    await replica.ExecuteAsync(new Transfer("reserve", account, 1 + random.Next(9)));
                    break;
                case 2:
                    Exception? thrown = await Record.ExceptionAsync(async () => await replica.ExecuteAsync(new Transfer("reserve", null, 5)));
                    Assert.True(thrown is ArgumentNullException or RaftKvException);
                    break;
                case 3:
                    string[] before = [.. _acknowledged];
                    Assert.Empty(await replica.QueryAsync(state => before.Except(state.Notes).ToList()));
                    break;
                default:
                    await NoteAsync(replica, $"{++_notes}");
                    break;
            }
        }

        protected override void Check(Bank state)
        {
            Assert.Equal(Bank.Total, state.Sum());
            Assert.Equal(state.Notes.Count, state.Notes.Distinct().Count());
            Assert.False(_refused.Overlaps(state.Notes));
        }

        protected override string Fingerprint(Bank state) => $"{string.Join(' ', state.Accounts)} {string.Join(' ', state.Notes)}";

        private async Task NoteAsync(ReplicatedObject<Bank> replica, string text)
        {
            try
            {
                await replica.ExecuteAsync(new Note(text));
                _acknowledged.Add(text);
            }
            catch (RaftKvException failure) when (failure.Outcome == WriteOutcome.NotApplied)
            {
                _refused.Add(text);
            }
        }
    }
}
