using System.Diagnostics;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using WatchCall = Grpc.Core.AsyncDuplexStreamingCall<Etcdserverpb.WatchRequest, Etcdserverpb.WatchResponse>;

namespace RaftKv.Load.Server;

/// <summary>What ten times as many watches cost that match nothing: beside puts, and while they catch up.</summary>
internal sealed class WatchCosts : ServerComparison
{
    private const int Puts = 3_000;
    private const int ChangesBehind = 50_000;

    private readonly KeySet _keys = new(ChangesBehind, valueBytes: 32);

    public override string Name => "watch-costs";

    protected override ClusterSetup Setup => new() { Members = 1 };

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        using ApiConnection connection = cluster.Connect();
        await BesidePutsAsync(cluster, connection, 2_000);
        for (int run = 0; run < options.Runs; run++)
        {
            await CompareAsync(readings, 2_000, "watches of ranges: CPU time of 3,000 puts", n => BesidePutsAsync(cluster, connection, n));
            await CompareAsync(readings, 20, "watches of quiet keys resume 50,000 changes behind", n => ResumeAsync(connection, n));
        }
    }

    private static async Task CompareAsync(Readings readings, int watches, string what, Func<int, Task<TimeSpan>> measure)
    {
        (TimeSpan few, TimeSpan many) = (await measure(watches), await measure(10 * watches));
        readings.Add($"{watches:N0} {what}", few.TotalMilliseconds, "ms");
        readings.Add($"{10 * watches:N0} {what}", many.TotalMilliseconds, "ms");
        readings.Add($"{what}, ten times as many", many / few, "x", Target.AtMost(2));
    }

    private static ByteString Quiet(int number, string suffix = "") => ByteString.CopyFromUtf8($"/quiet/{number:D6}{suffix}");

    private static async Task CreateAsync(WatchCall call, int count, Func<int, WatchCreateRequest> watch)
    {
        for (int i = 0; i < count; i++)
            await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = watch(i) });
    }

    private static async Task ReadAsync(WatchCall call, int count, Func<WatchResponse, bool> counts)
    {
        if (await call.ResponseStream.ReadAllAsync().Where(counts).Take(count).CountAsync() < count)
            throw new InvalidOperationException("The stream of watches has ended early.");
    }

    private async Task<TimeSpan> BesidePutsAsync(ServerCluster cluster, ApiConnection connection, int watches)
    {
        using WatchCall call = connection.Watch.Watch();
        await Task.WhenAll(
            CreateAsync(call, watches, i => new WatchCreateRequest { Key = Quiet(i, "a"), RangeEnd = Quiet(i, "x") }),
            ReadAsync(call, watches, response => response.Created));
        TimeSpan before = cluster.Leader.ProcessorTime;
        for (int i = 0; i < Puts; i++)
            await connection.PutAsync(_keys.AnyKey(), _keys.Value());
        return cluster.Leader.ProcessorTime - before;
    }

    // Each key has one change, behind all the others, by which its watch is known to have caught up.
    private async Task<TimeSpan> ResumeAsync(ApiConnection connection, int watches)
    {
        long from = (await _keys.FillAsync(connection))[0];
        await Task.WhenAll(Enumerable.Range(0, watches).Select(i => connection.PutAsync(Quiet(i), ByteString.Empty)));
        using WatchCall call = connection.Watch.Watch();
        long start = Stopwatch.GetTimestamp();
        await Task.WhenAll(
            CreateAsync(call, watches, i => new WatchCreateRequest { Key = Quiet(i), StartRevision = from }),
            ReadAsync(call, watches, response => response.Events.Count > 0));
        return Stopwatch.GetElapsedTime(start);
    }
}
