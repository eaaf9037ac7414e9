using RaftKv.Node;

namespace RaftKv.Released.Tests;

/// <summary>The clusters that earlier releases stored open with all their data and members, and accept writes.</summary>
public sealed class ReleasedClusterTests
{
    [Theory]
    [MemberData(nameof(ReleasedFiles.Releases), MemberType = typeof(ReleasedFiles))]
    public async Task A_cluster_with_past_membership_changes_opens_with_all_its_data(string release)
    {
        using IDisposable ports = await FixedPorts.ReserveAsync(Layout.Address(Layout.Members[0]).Port);
        using ReleasedFiles files = new(release, "cluster");
        KeyValueStore[] members = await Task.WhenAll(Layout.Members.Select(member =>
            KeyValueStore.OpenAsync(Layout.Member(files.PathOf("cluster"), member))));
        try
        {
            foreach (KeyValueStore member in members)
            {
                Assert.Equal(files.Seen("cluster"), await Contents.DescribeAsync(member));
                Assert.Equal(
                    Layout.Members.Select(id => (id, MemberKind.Voter, (object?)Layout.Address(id))),
                    member.Members.List().Select(known => (known.NodeId, known.Kind, (object?)known.Address)));
            }

            foreach (KeyValueStore member in members)
                await ReleasedDataTests.WritesAsync(member);
        }
        finally
        {
            await Task.WhenAll(members.Select(member => member.DisposeAsync().AsTask()));
        }
    }

    [Long]
    [Theory]
    [MemberData(nameof(ReleasedFiles.ReleasesWithObjects), MemberType = typeof(ReleasedFiles))]
    public async Task A_Peers_cluster_opens_with_all_its_data_and_the_same_members(string release)
    {
        Requires.Tls();
        using IDisposable ports = await FixedPorts.ReserveAsync(Layout.Address(Layout.Members[0]).Port);
        using ReleasedFiles files = new(release, "peers");
        KeyValueStore[] replicas = await Task.WhenAll(Layout.Members.Select(replica =>
            KeyValueStore.OpenAsync(Layout.Replica(files.PathOf("peers"), replica))));
        try
        {
            foreach (KeyValueStore replica in replicas)
            {
                Assert.Equal(files.Seen("peers"), await Contents.DescribeAsync(replica));
                Assert.Equal(files.Seen("peers.members"), Contents.DescribeMembers(replica));
            }

            foreach (KeyValueStore replica in replicas)
                await ReleasedDataTests.WritesAsync(replica);
        }
        finally
        {
            await Task.WhenAll(replicas.Select(replica => replica.DisposeAsync().AsTask()));
        }
    }
}
