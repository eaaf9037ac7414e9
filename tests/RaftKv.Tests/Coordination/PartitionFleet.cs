using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>Replicas of one set of partitions in virtual time. It records every call of their method.</summary>
internal sealed class PartitionFleet(SimulatedMember member, string name = PartitionFleet.Name)
{
    public const string Name = "poller";
    public const long Second = 1_000_000;

    public static readonly PartitionKeys Keys = new(Name);

    public List<Call> Calls { get; } = [];

    public IEnumerable<Call> Running => Calls.Where(static call => call.EndedAt is null && !call.Replica.HasCrashed);

    /// <summary>How long a method takes to end after its token was canceled.</summary>
    public long WindDownMicros { get; set; } = 1000;

    public long Now => member.Cluster.NowMicros;

    public Replica Start(IKeyValueStore store, int count)
    {
        Replica replica = new();
        replica.Completion = store.Partitions.RunAsync(name, count, (partition, _) => RunAsync(replica, partition), stopping: replica.Stopping.Token);
        return replica;
    }

    public int ShareOf(Replica replica) => Running.Count(call => call.Replica == replica && call.Partition.IsHeld);

    /// <summary>Waits until these replicas run all partitions, with shares that differ by at most one. Returns the time that it took.</summary>
    public async Task<long> BalanceAsync(int count, params IReadOnlyList<Replica> replicas)
    {
        long startedAt = Now;
        await member.UntilAsync(
            () => replicas.Select(ShareOf).ToArray() is var shares && shares.Sum() == count && shares.Max() - shares.Min() <= 1,
            "the partitions are balanced");
        Assert.Equal(Enumerable.Range(0, count), Running.Where(static call => call.Partition.IsHeld).Select(call => call.Partition.Index).Order());
        return Now - startedAt;
    }

    /// <summary>Asserts that no call has started before an earlier one of its partition, or of another count, had ended.</summary>
    public void AssertNoOverlap() => Assert.DoesNotContain(Calls, call => Calls.Exists(
        earlier => earlier.Partition.FencingToken < call.Partition.FencingToken && !(earlier.EndedAt <= call.StartedAt)
            && (earlier.Partition.Index == call.Partition.Index || earlier.Partition.Count != call.Partition.Count)));

    private async Task RunAsync(Replica replica, PartitionOwnership partition)
    {
        Call call = new(replica, partition, Now);
        Calls.Add(call);
        // The callbacks of the method's own token would run on the thread pool.
        TaskCompletionSource ended = new();
        using CancellationTokenRegistration registration = partition.WaitEntry.EndedToken.UnsafeRegister(_ => ended.SetResult(), null);
        await ended.Task.ConfigureAwait(false);
        await member.DelayAsync(WindDownMicros).ConfigureAwait(false);
        call.EndedAt = Now;
    }

    internal sealed class Replica
    {
        public CancellationTokenSource Stopping { get; } = new();

        public Task Completion { get; set; } = Task.CompletedTask;

        public bool HasCrashed { get; set; }

        public Task StopAsync()
        {
            Stopping.Cancel();
            return Completion;
        }
    }

    internal sealed record Call(Replica Replica, PartitionOwnership Partition, long StartedAt)
    {
        public long? EndedAt { get; set; }
    }
}
