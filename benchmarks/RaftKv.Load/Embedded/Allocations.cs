using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Load.Embedded;

/// <summary>
/// What a leader allocates for each proposal, while the followers are other processes, so that only the leader is counted; and what three stores
/// allocate together for each request.
/// </summary>
internal sealed class Allocations : IMeasurement
{
    private const int Clients = 100;
    private const int WindowFillers = 1000;

    // The followers leave it to the member that is measured to campaign.
    private const int PatientElectionTicks = 100;

    public string Name => "allocations";

    public async Task<IReadOnlyList<Figure>> RunAsync(LoadOptions options, string directory) =>
        [await LeaderAsync(options, directory), .. await StoresAsync(options, Path.Combine(directory, "stores"))];

    private static async Task<List<Figure>> StoresAsync(LoadOptions options, string directory)
    {
        await using StoreCluster cluster = await StoreCluster.StartAsync(directory);
        KeyValueStore store = cluster.Leader;
        ReadOnlyMemory<byte> key = new byte[8];
        byte[] value = new byte[options.Size];
        await FillWindowAsync(store, key, value);
        Sample puts = await ClosedLoop.RunAsync(Clients, options.Seconds, _ => store.PutAsync(key, value));
        Sample gets = await ClosedLoop.RunAsync(Clients, options.Seconds, _ => store.GetAsync(key));
        return
        [
            Figure.Below($"allocated by three stores for a put of {options.Size} bytes", puts.BytesEach, 1000, "B"),
            Figure.Below($"allocated by three stores for a linearizable get of {options.Size} bytes", gets.BytesEach, 400, "B"),
        ];
    }

    // Only when the log in memory is as long as it may be does the memory of its oldest entries serve the next ones.
    private static Task FillWindowAsync(KeyValueStore store, ReadOnlyMemory<byte> key, byte[] value)
    {
        long left = 2 * new RaftOptions { Self = store.Status.NodeId }.EntryWindowBytes / value.Length;
        return Task.WhenAll(Enumerable.Range(0, WindowFillers).Select(async _ =>
        {
            while (Interlocked.Decrement(ref left) > 0)
                await store.PutAsync(key, value);
        }));
    }

    private static async Task<Figure> LeaderAsync(LoadOptions options, string directory)
    {
        Socket[] sockets = [Loopback.Bind(), Loopback.Bind(), Loopback.Bind()];
        IPEndPoint[] addresses = [.. sockets.Select(socket => (IPEndPoint)socket.LocalEndPoint!)];
        sockets[1].Dispose();
        sockets[2].Dispose();
        Process[] followers = [Follower(2), Follower(3)];
        try
        {
            await using RaftNode leader =
                await RaftNode.StartAsync(MemberProcess.Setup(1, addresses, directory, sockets[0]), new MemoryMachine());
            if (await leader.WaitForLeaderAsync() != leader.NodeId)
                throw new InvalidOperationException("Another member leads, although it should have waited longer.");
            byte[] payload = new byte[options.Size];
            Sample sample = await ClosedLoop.RunAsync(Clients, options.Seconds, _ => leader.ProposeAsync(payload));
            string what = $"allocated by the leader for a proposal of {options.Size} bytes, copy and client included";
            return Figure.Below(what, sample.BytesEach, 300, "B");
        }
        finally
        {
            foreach (Process follower in followers)
            {
                follower.Kill();
                await follower.WaitForExitAsync();
                follower.Dispose();
            }
        }

        Process Follower(int id) => MemberProcess.Start(id, addresses, directory, PatientElectionTicks);
    }
}
