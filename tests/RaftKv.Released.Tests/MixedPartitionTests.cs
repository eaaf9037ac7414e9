using System.Collections.Concurrent;
using System.Net;
using RaftKv.Samples.Cluster.Processes;
using Starter = System.Func<int, System.Action<int, bool>, System.Func<System.Threading.Tasks.Task>>;

namespace RaftKv.Released.Tests;

/// <summary>Replicas with the libraries of the last release and with today's share sets of partitions.</summary>
public sealed class MixedPartitionTests
{
    private static readonly int[] Counts = [1, 2, 3, 4, 5, 6, 7, 11];

    private readonly ConcurrentDictionary<(int Count, int Index), string> _owners = new();
    private readonly Dictionary<string, Func<Task>[]> _replicas = [];
    private int _overlaps;

    [Fact, External, Slow]
    public async Task Every_partition_has_exactly_one_owner_through_an_upgrade_and_a_rollback()
    {
        using TemporaryFolder folder = new();
        IPEndPoint[] addresses = [.. FreePorts.Pick(2)];
        Task<(Starter, Func<ValueTask>)> opening = MixedObjectTests.LastRelease()
            .Call<Task<(Starter, Func<ValueTask>)>>(typeof(PartitionMember), nameof(PartitionMember.OpenAsync), folder.Path, addresses);
        await using KeyValueStore store = await QueueReplica.OpenAsync(folder.Path, 1, addresses);
        (Starter startOld, Func<ValueTask> closeOld) = await opening;
        Starter startNew = (count, report) => PartitionMember.StartReplica(store, count, report);
        try
        {
            // A replica starts where its name first appears, and stops where it appears again.
            foreach (string name in "old1 old2 new1 new2 old1 new3 old2 old3 new4 new1 old4 old3 new2 new3 new4".Split(' '))
            {
                if (_replicas.Remove(name, out Func<Task>[]? stops))
                    await Task.WhenAll(stops.Select(static stop => stop()));
                else
                    Start(name, name.StartsWith("old", StringComparison.Ordinal) ? startOld : startNew);
                foreach (int count in Counts)
                {
                    await Until.True(
                        async () => await store.CountAsync(KeyRange.Prefix($"{count}/partition-replicas/")) == _replicas.Count && IsBalanced(count),
                        $"{count} partitions are balanced after {name}");
                }
            }
            Assert.Equal(0, _overlaps);
            await Task.WhenAll(_replicas.Values.SelectMany(static stops => stops).Select(static stop => stop()));
        }
        finally
        {
            await closeOld();
        }
    }

    private void Start(string name, Starter start) => _replicas[name] =
    [
        .. Counts.Select(count => start(count, (index, isStart) =>
        {
            if (isStart ? !_owners.TryAdd((count, index), name) : !_owners.TryRemove((count, index), out _))
                Interlocked.Increment(ref _overlaps);
        })),
    ];

    private bool IsBalanced(int count)
    {
        int[] shares = [.. _replicas.Keys.Select(name => _owners.Count(owner => owner.Key.Count == count && owner.Value == name))];
        return shares.Sum() == count && shares.Max() - shares.Min() <= 1;
    }
}
