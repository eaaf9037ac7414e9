using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;

namespace RaftKv.Load.Server;

/// <summary>Large requests at the leader of three members with a million keys, once each, and how long a put beside them waits.</summary>
internal sealed class LargeRequests : ServerComparison
{
    private const int Pages = 100;
    private const int PageKeys = 500;
    private const string Range = "etcdserverpb.KV/Range";

    private static readonly TimeSpan Aftermath = TimeSpan.FromSeconds(0.5);

    public override string Name => "large";

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        using ApiConnection connection = cluster.Connect(), beside = cluster.Connect();
        await new KeySet(options.Keys ?? 1_000_000, options.Size).FillAsync(connection);
        ulong term = (await beside.StatusAsync()).RaftTerm;
        foreach ((string what, Func<Task> request) in Requests(cluster, connection))
        {
            Task timing = TimeAsync(what, request, readings);
            (double longest, int failed) = await PutsBeside.RunAsync(beside, timing);
            await timing;
            readings.Add($"{what}: longest put", longest, "ms");
            readings.Add($"{what}: puts that failed", failed, "", Target.AtMost(0));
        }
        readings.Add("elections during large requests", (await beside.StatusAsync()).RaftTerm - term, "", Target.AtMost(0));
    }

    private static async Task TimeAsync(string what, Func<Task> request, Readings readings)
    {
        long start = Stopwatch.GetTimestamp();
        try
        {
            await request();
            readings.Add(what, Stopwatch.GetElapsedTime(start).TotalMilliseconds, "ms");
        }
        catch (RpcException e)
        {
            Console.WriteLine($"  {readings.Name}: {what} failed after {Stopwatch.GetElapsedTime(start).TotalSeconds:0.0} s: {e.Status.Detail}");
        }
        await Task.Delay(Aftermath);
    }

    private static (string What, Func<Task> Request)[] Requests(ServerCluster cluster, ApiConnection connection)
    {
        RangeRequest all = new() { Key = KeySet.First, RangeEnd = KeySet.End };
        RangeRequest last = new(all) { Limit = 1, SortOrder = RangeRequest.Types.SortOrder.Descend, SortTarget = RangeRequest.Types.SortTarget.Mod };
        return
        [
            ("all pairs in one range", () => connection.CallUnreadAsync(Range, all)),
            ("all keys, by 8 clients at once", () => Task.WhenAll(Enumerable.Range(0, 8).Select(async _ =>
            {
                using ApiConnection own = cluster.Connect();
                await own.CallUnreadAsync(Range, new RangeRequest(all) { KeysOnly = true });
            }))),
            ("the pair that was changed last", () => connection.CallUnreadAsync(Range, last)),
            ($"{Pages} pages of {PageKeys} pairs", () => ListPagesAsync(connection)),
            ("a watch from the first revision", () => WatchFromStartAsync(cluster, connection)),
            ("HashKV", () => connection.CallUnreadAsync("etcdserverpb.Maintenance/HashKV", new HashKVRequest())),
            ("a snapshot", () => connection.CallUnreadAsync("etcdserverpb.Maintenance/Snapshot", new SnapshotRequest())),
            ("compaction", async () =>
                await connection.Kv.CompactAsync(new CompactionRequest { Revision = await connection.RevisionAsync(), Physical = true })),
            ("defragment", () => connection.CallUnreadAsync("etcdserverpb.Maintenance/Defragment", new DefragmentRequest())),
            ("deleting all keys", () => connection.Kv.DeleteRangeAsync(new() { Key = all.Key, RangeEnd = all.RangeEnd }).ResponseAsync),
        ];
    }

    // As Kubernetes lists: every page at the revision of the first one.
    private static async Task ListPagesAsync(ApiConnection connection)
    {
        RangeRequest request = new() { RangeEnd = KeySet.End, Limit = PageKeys, Revision = await connection.RevisionAsync() };
        for (int page = 0; page < Pages; page++)
            await connection.CallUnreadAsync(Range, new RangeRequest(request) { Key = KeySet.Key(page * PageKeys) });
    }

    // Of a key that has changed only just now.
    private static async Task WatchFromStartAsync(ServerCluster cluster, ApiConnection connection)
    {
        ByteString key = ByteString.CopyFromUtf8("watched");
        await connection.PutAsync(key, key);
        using PrefixWatch watch = new(cluster.Connect());
        await watch.StartAsync(new WatchCreateRequest { Key = key, StartRevision = 1 });
        await watch.WaitForAsync(1);
    }
}
