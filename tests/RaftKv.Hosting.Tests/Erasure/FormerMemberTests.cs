using System.Collections;
using RaftKv.Cli;
using RaftKv.Raft;

namespace RaftKv.Hosting.Tests.Erasure;

/// <summary>Source: docs/operating/erasure.md, "Members that have left".</summary>
public sealed class FormerMemberTests
{
    [Long, Slow]
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_tool_names_a_replica_that_has_shut_down_until_it_is_dismissed(bool usesEtcdApi)
    {
        Requires.Tls();
        using TemporaryFolder folder = new();
        await using PeerHosts hosts = await PeerHosts.StartAsync(folder, count: 4);
        (KeyValueStore store, NodeId gone) = (hosts.All[0].Store, hosts.All[3].Store.Status.NodeId);
        await hosts.All[3].Host.StopAsync();
        await Until.True(() => store.Members.List().Count == 3, "the replica has left");
        await using EtcdPort port = await EtcdPort.OpenAsync(store);
        string[] cluster = usesEtcdApi ? [$"--endpoints={port.Url}"] : [$"--peers={hosts.Peers}", $"--secret={HttpCluster.Secret}"];

        await EraseAsync(1, $"Member {gone} at {hosts.Peers.Split(',')[3]} has left", "--force", "--yes");
        await Until.True(async () => (await store.GetErasureStatusAsync()).Members.All(static member => member.IsDone), "the others are done");

        await EraseAsync(1, "'7' is not the ID of a member that has left", "--dismiss=7", "--yes");
        await EraseAsync(1, "Add --yes to continue", "--dismiss=all");
        await EraseAsync(1, "Give only one of", "--dismiss=all", "--status");
        await EraseAsync(0, "is complete.", $"--dismiss={gone}", "--yes");

        async Task EraseAsync(int exitCode, string expected, params string[] options)
        {
            using StringWriter output = new();
            string[] command = ["erase", .. options, .. cluster];
            int ended = await CommandLine.RunAsync("raftkv", command, new Surroundings(output, output, new Hashtable(), default));
            Assert.True(ended == exitCode && output.ToString().Contains(expected, StringComparison.Ordinal), $"Exit code {ended}:\n{output}");
        }
    }
}
