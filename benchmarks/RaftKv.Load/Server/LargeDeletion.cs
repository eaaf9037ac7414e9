using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;

namespace RaftKv.Load.Server;

/// <summary>How long a writer waits while a million keys are deleted at one revision.</summary>
internal sealed class LargeDeletion : ServerComparison
{
    private static readonly ByteString Other = ByteString.CopyFromUtf8("/other");

    public override string Name => "large-deletion";

    // Members that share processors would each wait for the others' deletions.
    protected override ClusterSetup Setup => new() { Members = 1 };

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        using ApiConnection connection = cluster.Connect();
        foreach (int valueBytes in (int[])[32, 256])
        {
            KeySet keys = new(options.Keys ?? 1_000_000, valueBytes);
            for (int run = 0; run < options.Runs; run++)
            {
                await Parallel.ForEachAsync(
                    Enumerable.Range(0, keys.Count).Chunk(125), new ParallelOptions { MaxDegreeOfParallelism = 8 },
                    async (numbers, token) => await connection.Kv.TxnAsync(keys.Puts(numbers), cancellationToken: token));
                await Task.Delay(TimeSpan.FromSeconds(options.WarmUpSeconds));
                Task deleting = connection.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = KeySet.First, RangeEnd = KeySet.End }).ResponseAsync;
                double longest = await LongestPutAsync(connection, deleting);
                string what = $"longest put while {keys.Count:N0} keys with values of {valueBytes} bytes are deleted";
                readings.Add(what, longest, "ms");
                await connection.Kv.CompactAsync(new CompactionRequest { Revision = await connection.RevisionAsync(), Physical = true });
            }
        }
    }

    // What the deletion leaves for later counts too, for a second.
    private static async Task<double> LongestPutAsync(ApiConnection connection, Task deleting)
    {
        double longest = 0;
        Task after = AfterAsync();
        while (!after.IsCompleted)
        {
            long start = Stopwatch.GetTimestamp();
            await connection.PutAsync(Other, Other);
            longest = Math.Max(longest, Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }
        await after;
        return longest;

        async Task AfterAsync()
        {
            await deleting;
            await Task.Delay(TimeSpan.FromSeconds(1));
        }
    }
}
