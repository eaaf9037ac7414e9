using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using RaftKv.Client;
using RaftKv.Node;

namespace RaftKv.Load.Overview;

/// <summary>The time from <c>kill -9</c> of the leader until a put succeeds on a follower. Three processes with TLS between them.</summary>
internal sealed class Failover : IMeasurement
{
    private const string AtFollower = "failover after `kill -9` of the leader";
    private const string OverHttp = "failover with `UseHttpPort`";
    private const string ByClient = "failover through `RaftKvClient`";
    private const int KillsPerRun = 3;

    // etcd drops a request that it has forwarded to the dead leader, so a single put would measure its request timeout.
    private static readonly TimeSpan AttemptInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan WaitLimit = TimeSpan.FromSeconds(30);
    private static readonly Target Tenth = Target.RatioAtMost(0.1) with { Peer = ServerProgram.EtcdName };

    public string Name => "failover";

    public bool IsOnlyClient => true;

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory)
    {
        Readings embedded = new("embedded");
        Dictionary<ServerProgram, Readings> servers = options.Servers.ToDictionary(program => program, program => new Readings(program.Name));
        for (int run = 0; run < options.Runs; run++)
        {
            await MeasureEmbeddedAsync(Path.Combine(directory, $"plain{run}"), usesHttpPort: false, embedded);
            await MeasureEmbeddedAsync(Path.Combine(directory, $"http{run}"), usesHttpPort: true, embedded);
            foreach ((ServerProgram program, Readings readings) in servers)
            {
                using ServerCluster cluster =
                    await ServerCluster.StartAsync(program, Path.Combine(directory, program.Name), new() { HasPeerTls = true });
                await MeasureAsync(cluster, readings);
            }
        }
        Readings[] all = [.. servers.Values];
        return [.. embedded.Beside(all), .. all[0].Beside(all[1..]).Select(figure => figure with { What = $"server: {figure.What}" })];
    }

    private static async Task MeasureEmbeddedAsync(string directory, bool usesHttpPort, Readings readings)
    {
        StoreProcess[] members = StoreProcess.StartCluster(directory, usesHttpPort);
        try
        {
            for (int kill = 0; kill < KillsPerRun; kill++)
            {
                StoreProcess leader = await StoreProcess.LeaderAsync(members);
                StoreProcess follower = members.Where(member => member != leader).ElementAt(kill % 2);
                readings.Add(usesHttpPort ? OverHttp : AtFollower, await follower.KillAsync(leader), "ms", Tenth);
            }
        }
        finally
        {
            Array.ForEach(members, member => member.Dispose());
        }
    }

    private static async Task MeasureAsync(ServerCluster cluster, Readings readings)
    {
        ByteString key = ByteString.CopyFromUtf8("failover");
        for (int kill = 0; kill < KillsPerRun; kill++)
        {
            ServerProcess leader = cluster.Leader;
            using ApiConnection follower = cluster.Connect(cluster.Members.Where(member => member != leader).ElementAt(kill % 2));
            await using RaftKvClient client = cluster.OpenClient();
            Func<Task>[] puts = [() => follower.PutAsync(key, key), () => client.PutAsync(key.Memory, key.Memory).AsTask()];
            foreach (Func<Task> put in puts.SelectMany(put => Enumerable.Repeat(put, 10)))
                await put();

            long start = Stopwatch.GetTimestamp();
            leader.BeginKill();
            double[] millis = await Task.WhenAll(puts.Select(put => UntilWrittenAsync(put, start)));
            readings.Add(AtFollower, millis[0], "ms", Tenth);
            readings.Add(ByClient, millis[1], "ms", Tenth);
            leader.Kill();
            leader.Start();
            await cluster.FindLeaderAsync();
        }
    }

    private static async Task<double> UntilWrittenAsync(Func<Task> put, long start)
    {
        TaskCompletionSource<double> written = new();
        while (!written.Task.IsCompleted)
        {
            if (Stopwatch.GetElapsedTime(start) > WaitLimit)
                throw new TimeoutException($"No put succeeded within {WaitLimit}.");
            _ = AttemptAsync();
            await ((Task)written.Task.WaitAsync(AttemptInterval)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        return await written.Task;

        async Task AttemptAsync()
        {
            try
            {
                await put();
                written.TrySetResult(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
            }
            catch (Exception e) when (e is RpcException or RaftKvException or ObjectDisposedException)
            {
                // A later attempt succeeds, or has succeeded.
            }
        }
    }
}
