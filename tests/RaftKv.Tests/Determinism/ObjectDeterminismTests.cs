using RaftKv.Commands;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Testing.World;
using RaftKv.Tests.Objects;
using RaftKv.Tests.Support;

namespace RaftKv.Tests.Determinism;

/// <summary>An object's state and results are a function of its commands alone. The reference is a plain object in memory.</summary>
public sealed class ObjectDeterminismTests
{
    private const int Bursts = 12;

    [Fact]
    public void Commands_give_the_same_results_and_state_under_any_batches_snapshots_and_restarts() => Rounds.Run(20, random =>
    {
        StoreWorld world = new(
            (ulong)random.Next(int.MaxValue), logBytesKeptMax: random.Chance(0.5) ? 0 : 1 << 28, attestationTicks: 3, format: MachineFormat.Newest);
        world.Cluster.OnStateEvent = static (_, kind) => Assert.False(kind is StateMachineEventKind.Diverged or StateMachineEventKind.Disputed);
        Bank reference = new();
        for (int burst = 0; burst < Bursts; burst++)
        {
            SimulatedNode absent = world.Cluster.Nodes.Where(node => node != world.Cluster.Leader).ElementAt(random.Next(2));
            SimulatedNode sender = world.Cluster.Nodes.Where(node => node != absent).ElementAt(random.Next(2));
            (Action Leave, Action Return)[] absences =
                [(absent.Pause, absent.Resume), (absent.Kill, absent.Start), (absent.Crash, absent.Start), (Open(world, absent).Dispose, () => { })];
            (Action leave, Action comeBack) = absences[random.Next(absences.Length)];
            Describe(world, sender);

            leave();
            SendBurst(world, Open(world, sender), reference, random);
            if (random.Chance(0.3))
                world.Complete(new ValueTask(Open(world, sender).SnapshotAsync()));
            if (random.Chance(0.3))
                world.Complete(world.Store(sender).CompactAsync(world.Store(sender).Status.Revision));
            comeBack();

            // The order within a dictionary changes at a snapshot, so the replicas must agree on it, but the reference need not.
            Assert.Equal(Describe(world, sender), Describe(world, absent));
            Assert.Equal(reference.Accounts, world.Run(Open(world, absent).QueryAsync(static bank => bank.Accounts.ToDictionary())));
            Assert.Equal(reference.Notes, world.Run(Open(world, absent).QueryAsync(static bank => bank.Notes.ToList())));
        }
        Assert.All(world.Cluster.Nodes, node => Assert.Null(Open(world, node).Warning));
    });

    // Commands that are sent together share an entry. Only the sender awaits results, so the other replicas take another path.
    private static void SendBurst(StoreWorld world, ReplicatedObject<Bank> replica, Bank reference, SplittableRandom random)
    {
        List<Action> checks = [];
        for (int count = 1 + random.Next(30); count > 0; count--)
        {
            string account = $"a{random.Next(6)}";
            if (random.Chance(0.4))
            {
                ICommand<Bank> command = random.Chance(0.6) ? new Close(account) : new Note(account.PadRight(random.Next(500)));
                Task call = replica.ExecuteAsync(command).AsTask();
                command.Apply(reference);
                checks.Add(() => world.Complete(new ValueTask(call)));
            }
            else
            {
                Transfer transfer = new("reserve", random.Chance(0.15) ? null : account, 1 + random.Next(9));
                Task<long> call = replica.ExecuteAsync(transfer).AsTask();
                long? expected = transfer.To is null ? null : transfer.Apply(reference);
                checks.Add(expected is null
                    ? () => Assert.Throws<ArgumentNullException>(() => world.Run(new ValueTask<long>(call)))
                    : () => Assert.Equal(expected, world.Run(new ValueTask<long>(call))));
            }
            if (random.Chance(0.2))
                world.Cluster.Run(random.Next(20_000));
        }
        checks.ForEach(static check => check());
    }

    private static string Describe(StoreWorld world, SimulatedNode node) =>
        world.Run(Open(world, node).QueryAsync(static bank => string.Join(' ', bank.Accounts)));

    private static ReplicatedObject<Bank> Open(StoreWorld world, SimulatedNode node) => ReplicatedObjectTests.Open(world.Store(node));
}
