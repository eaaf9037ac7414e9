using System.Buffers.Binary;
using System.Globalization;
using System.Text.RegularExpressions;
using Etcdserverpb;
using Google.Protobuf;

namespace RaftKv.Load.Server;

/// <summary>The leader under h2load, which takes little of the processors but sends one request over and over: all go to the same key.</summary>
internal partial class H2Load : ServerComparison
{
    protected const string Kv = "etcdserverpb.KV";

    public override string Name => "h2load";

    protected override bool Alternates => true;

    protected virtual Calls[] Loads(KeySet keys) =>
        [new("reads", $"{Kv}/Range", new RangeRequest { Key = KeySet.Key(0) }, [100, 1000], Target.RatioAtLeast(1.5))];

    protected override async Task MeasureAsync(ServerCluster cluster, LoadOptions options, Readings readings)
    {
        string program = ServerProgram.Find("h2load") ?? throw new FileNotFoundException("h2load is not on the PATH (Debian: nghttp2-client).");
        string body = Path.Combine(cluster.Directory, "body");
        using ApiConnection connection = cluster.Connect();
        KeySet keys = new(1, options.Size);
        await keys.FillAsync(connection);
        foreach (Calls calls in Loads(keys))
        {
            byte[] frame = [0, 0, 0, 0, 0, .. calls.Request.ToByteArray()];
            BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(1), frame.Length - 5);
            File.WriteAllBytes(body, frame);
            // For h2load a call that gRPC refuses has succeeded too. So the request is tried, and writes are counted by the revision.
            await connection.CallUnreadAsync(calls.Method, calls.Request);
            await DriveAsync(calls, calls.UnderWay[0], options.WarmUpSeconds);
            foreach (int underWay in calls.UnderWay)
            {
                ClusterUsage usage = new(cluster);
                double done = await DriveAsync(calls, underWay, options.Seconds);
                string what = $"h2load, one key: {calls.Name}, {underWay:N0} in flight";
                readings.Add(what, done / options.Seconds, "/s", calls.Target);
                readings.Add($"{what}: CPU time each", usage.Micros() / done, "µs", calls.Target is null ? null : Target.RatioAtMost(0.5));
            }
        }

        async Task<long> DriveAsync(Calls calls, int underWay, int seconds)
        {
            int streams = underWay > 100 ? 50 : 25;
            long revision = await connection.RevisionAsync();
            string output = ChildProcess.Output(
                program, "-D", $"{seconds}", "-c", $"{underWay / streams}", "-m", $"{streams}", "-d", body, "-H", "content-type: application/grpc",
                "-H", "te: trailers", $"{cluster.Leader.Address}/{calls.Method}");
            long done = long.Parse(Succeeded().Match(output).Groups[1].Value, CultureInfo.InvariantCulture);
            return calls.Request is PutRequest or TxnRequest ? Math.Min(done, await connection.RevisionAsync() - revision) : done;
        }
    }

    [GeneratedRegex(@"(\d+) succeeded")]
    private static partial Regex Succeeded();

    protected sealed record Calls(string Name, string Method, IMessage Request, int[] UnderWay, Target? Target);
}
