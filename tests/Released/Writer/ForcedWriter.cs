using RaftKv.Client;
using RaftKv.Node;
using RaftKv.Raft;

namespace RaftKv.Released;

/// <summary>
/// Writes three survivors, each forced into a new cluster: a store (forced-store), a server (forced-server), and an
/// <see cref="InMemoryStateMachine"/> with <c>Peers</c> (forced-words). The last two keep their old log, which fills several messages.
/// Another forced state machine has grown to three voters again, so its new members have recorded the identity that they joined (grown-words).
/// </summary>
internal static class ForcedWriter
{
    private const int Commands = 20;
    private const int CommandBytes = 200_000;

    public static async Task WriteAsync(string target)
    {
        await WriteStoreAsync(Path.Combine(target, "forced-store"));
        await WriteServerAsync(Path.Combine(target, "forced-server"));
        await WriteWordsAsync(Path.Combine(target, "forced-words"));
        await WriteGrownAsync(Path.Combine(target, "grown-words"));
    }

    private static async Task WriteStoreAsync(string directory)
    {
        KeyValueStore[] members = await Task.WhenAll(
            Layout.Members.Select(member => KeyValueStore.OpenAsync(RecoveryLayout.StoreMember(directory, member, isForced: false))));
        for (int i = 0; i < Commands; i++)
            await members[0].PutAsync($"before/{i}", new string((char)('a' + i), CommandBytes));
        StoreRecovery.ForceNewCluster(await LoseQuorumAsync(directory, members), RecoveryLayout.ForcedClusterId);

        await using KeyValueStore survivor = await KeyValueStore.OpenAsync(RecoveryLayout.StoreMember(directory, Layout.Members[0], isForced: true));
        await survivor.PutAsync("after", "the forcing");
        await File.WriteAllTextAsync(directory + ".txt", await Contents.DescribeWithLeasesAsync(survivor));
    }

    private static async Task WriteServerAsync(string directory)
    {
        ServerProcess[] servers = await Task.WhenAll(Layout.Members.Select(member => RecoveryLayout.StartServerAsync(directory, member, 3)));
        await using (RaftKvClient client = servers[0].Connect())
        {
            for (int i = 0; i < Commands; i++)
                await client.PutAsync($"before/{i}", new string((char)('a' + i), CommandBytes));
        }
        await LoseQuorumAsync(directory, servers);

        await using ServerProcess survivor = await RecoveryLayout.StartServerAsync(directory, Layout.Members[0], 3, "--force-new-cluster");
        await using RaftKvClient later = survivor.Connect();
        await later.PutAsync("after", "the forcing");
        await File.WriteAllTextAsync(directory + ".txt", await Contents.DescribeWithLeasesAsync(later));
    }

    private static async Task WriteWordsAsync(string directory)
    {
        WordCountMachine[] machines = [new(), new(), new()];
        RaftNode[] nodes = await Task.WhenAll(Layout.Members.Zip(
            machines, (replica, machine) => RaftNode.StartAsync(RecoveryLayout.WordsReplica(directory, replica, isForced: false), machine)));
        await nodes[0].WaitForLeaderAsync();
        for (int i = 0; i < Commands; i++)
            await WordCountMachine.CountAsync(nodes[0], new string((char)('a' + i), CommandBytes));
        await File.WriteAllTextAsync(directory + ".txt", machines[0].Describe());
        ClusterRecovery.ForceNewCluster(await LoseQuorumAsync(directory, nodes), RecoveryLayout.ForcedClusterId);
    }

    private static async Task WriteGrownAsync(string directory)
    {
        await WriteWordsAsync(directory);
        List<RaftNode> nodes = [];
        foreach (NodeId replica in Layout.Members)
            nodes.Add(await RaftNode.StartAsync(RecoveryLayout.WordsReplica(directory, replica, isForced: true), new WordCountMachine()));
        using CancellationTokenSource deadline = new(Layout.RequestTimeout);
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(50));
        while (nodes[0].Members.List().Count(member => member.Kind == MemberKind.Voter) < nodes.Count)
            await timer.WaitForNextTickAsync(deadline.Token);
        foreach (RaftNode node in nodes)
            await node.ReadBarrierAsync();
        await Task.WhenAll(nodes.Select(node => node.DisposeAsync().AsTask()));
    }

    // Returns the survivor's directory.
    private static async Task<string> LoseQuorumAsync(string directory, IEnumerable<IAsyncDisposable> members)
    {
        await Task.WhenAll(members.Select(member => member.DisposeAsync().AsTask()));
        foreach (NodeId lost in Layout.Members[1..])
            Directory.Delete(RecoveryLayout.MemberDirectory(directory, lost), recursive: true);
        return RecoveryLayout.MemberDirectory(directory, Layout.Members[0]);
    }
}
