using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using RaftKv.Node;

namespace RaftKv.Load.Clusters;

/// <summary>A store with default options that finds its peers, in a process of its own. It answers each line of its input with one.</summary>
internal sealed class ReplicaProcess(Process process) : IDisposable
{
    private const string Command = "as-replica";

    public static ReplicaProcess Start(int number, string directory) => new(ChildProcess.Start(Command, $"{number}", directory));

    /// <summary>If the arguments ask for a replica, runs until the process that started it is gone or kills it.</summary>
    public static async Task<bool> RunAsChildAsync(string[] args)
    {
        if (args is not [Command, var number, var directory])
            return false;
        Socket socket = Loopback.Bind();
        Folder peers = new(Directory.CreateDirectory(Path.Combine(directory, "peers")));
        peers.Add((IPEndPoint)socket.LocalEndPoint!);
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            DataDirectory = Path.Combine(directory, $"replica{number}"),
            PeerSource = peers,
            ListenSocket = socket,
            SharedSecret = "the secret of the measured replicas",
        });
        while (Console.ReadLine() is { } query)
            Console.WriteLine((await RespondAsync(store, query)).ToString(CultureInfo.InvariantCulture));
        return true;
    }

    /// <summary>Asks for "ready", "votes", "leads", "healthy" (1 or 0), "threads", or to "write".</summary>
    public async Task<int> QueryAsync(string query)
    {
        await process.StandardInput.WriteLineAsync(query);
        string response = await process.StandardOutput.ReadLineAsync() ?? throw new IOException("A replica has ended.");
        return int.Parse(response, CultureInfo.InvariantCulture);
    }

    /// <summary>As <c>kill -9</c>.</summary>
    public void Dispose()
    {
        process.Kill();
        process.WaitForExit();
    }

    private static async Task<int> RespondAsync(KeyValueStore store, string query)
    {
        KeyValueStoreStatus status = store.Status;
        ClusterMember[] voters = [.. store.Members.List().Where(member => member.Kind == MemberKind.Voter)];
        switch (query)
        {
            case "write":
                for (int key = 0; key < 100; key++)
                    await store.PutAsync($"{status.NodeId}/{key}", new string('v', 256));
                return (await store.GetAsync($"{status.NodeId}/0"))!.Value.Length;
            case "threads":
                return Directory.GetDirectories("/proc/self/task").Count(IsOfLibrary);
            case "ready":
                return status.IsReady ? 1 : 0;
            case "votes":
                return voters.Any(voter => voter.NodeId == status.NodeId) ? 1 : 0;
            case "leads":
                return status.Leader == status.NodeId ? 1 : 0;
            default:
                return status.Health is { FailuresTolerated: 1 } && voters.Length == 3 ? 1 : 0;
        }
    }

    private static bool IsOfLibrary(string thread)
    {
        try
        {
            return File.ReadAllText(Path.Combine(thread, "comm")).StartsWith("RaftKv ", StringComparison.Ordinal);
        }
        catch (IOException)
        {
            // It has just ended.
            return false;
        }
    }

    // Each replica leaves a file that is named after its port.
    private sealed class Folder(DirectoryInfo files) : IPeerSource
    {
        public void Add(IPEndPoint address) => File.WriteAllText(Path.Combine(files.FullName, $"{address.Port}"), "");

        public Task<IReadOnlyList<EndPoint>> FindAsync(CancellationToken cancellationToken) => Task.FromResult<IReadOnlyList<EndPoint>>(
            [.. files.GetFiles().Select(file => new IPEndPoint(IPAddress.Loopback, int.Parse(file.Name, CultureInfo.InvariantCulture)))]);
    }
}
