using System.Diagnostics;
using System.Globalization;
using RaftKv.Client;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Load.Client;

/// <summary>A hundred thousand watches of one process, each on a key of its own.</summary>
internal sealed class Watches : IMeasurement
{
    private const int Count = 100_000;
    private const int KeysPerPut = 100;
    private const int Rounds = 3;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(3);

    public string Name => "watches";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        using ServerCluster server = await ServerCluster.StartAsync(options.Server, directory, new ClusterSetup { Members = 1 });
        string address = server.Leader.Address;
        await using RaftKvClient client = new(new RaftKvClientOptions { EndPoints = address, RequestTimeout = TimeSpan.FromMinutes(1) });
        long from = (await client.PutAsync("watches", "")).Revision + 1;
        using SemaphoreSlim reported = new(0);
        using CancellationTokenSource enough = new();
        long before = GC.GetTotalMemory(forceFullCollection: true);
        long start = Stopwatch.GetTimestamp();
        // One more than are counted: the server takes them up in their order, so when the last one is told of a change, all are there.
        Task[] watching = [.. Enumerable.Range(0, Count + 1).Select(number => FollowAsync(client, number, from, reported, enough.Token))];
        await client.PutAsync(Key(Count), Value(0));
        await reported.WaitAsync(WaitLimit);

        List<double> seconds = [Stopwatch.GetElapsedTime(start).TotalSeconds];
        for (int round = 0; round < Rounds; round++)
        {
            start = Stopwatch.GetTimestamp();
            await ChangeAllAsync(client, round);
            for (int number = 0; number < Count; number++)
            {
                if (!await reported.WaitAsync(WaitLimit))
                    throw new TimeoutException($"Only {number} of {Count} watches were told.");
            }
            seconds.Add(Stopwatch.GetElapsedTime(start).TotalSeconds);
        }
        double bytesEach = (GC.GetTotalMemory(forceFullCollection: true) - before) / (double)Count;
        await enough.CancelAsync();
        await Task.WhenAll(watching);
        return
        [
            new Figure($"{Count:N0} watches: until all are followed", Figure.Text(seconds[0], "s")),
            new Figure($"{Count:N0} watches: a change made for each and told", Figure.Text(seconds[^1], "s")),
            new Figure($"{Count:N0} watches: memory for each", Figure.Text(bytesEach, "B")),
        ];
    }

    private static async Task FollowAsync(RaftKvClient client, int number, long from, SemaphoreSlim reported, CancellationToken enough)
    {
        int round = 0;
        try
        {
            await foreach (WatchBatch batch in client.WatchAsync(KeyRange.Single(Key(number)), new WatchOptions { FromRevision = from }, enough))
            {
                if (batch.Events is not [{ Current.Value: var value }] || !value.Span.SequenceEqual(Value(round++).Span))
                    throw new InvalidOperationException($"Watch {number} missed a change, or was told one twice.");
                reported.Release();
            }
        }
        catch (OperationCanceledException)
        {
            // It was enough.
        }
    }

    private static async Task ChangeAllAsync(RaftKvClient client, int round)
    {
        for (int first = 0; first < Count; first += KeysPerPut)
        {
            await client.TransactAsync(Transaction.Always(
                [.. Enumerable.Range(first, KeysPerPut).Select(number => Operation.Put(Key(number), Value(round)))]));
        }
    }

    private static ReadOnlyMemory<byte> Key(int number) => BitConverter.GetBytes(number);

    private static ReadOnlyMemory<byte> Value(int round) => new[] { (byte)round };
}
