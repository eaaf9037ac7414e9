using System.Globalization;
using System.Text.Json;
using RaftKv.EtcdFiles.Log;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.EtcdSamples;

namespace RaftKv.EtcdFiles.Tests;

/// <summary>Directories that real etcds have written, opened and compared with what is known of them.</summary>
public sealed class EtcdDirectoryTests
{
    public static TheoryData<string> Directories => [.. EtcdSample.Directories];

    [Theory]
    [MemberData(nameof(Directories))]
    public void A_directory_reports_its_IDs_hard_state_and_log_indexes(string directory)
    {
        using EtcdSample sample = new(directory.Split('/')[0]);
        JsonElement about = sample.About.GetProperty("log").GetProperty(directory);
        using EtcdDirectory opened = EtcdDirectory.Open(sample.Member(directory));
        EtcdLog log = opened.Log;
        Assert.Equal(EtcdSample.Id(about.GetProperty("wal_metadata").GetProperty("node_id")), log.NodeId);
        Assert.Equal(EtcdSample.Id(about.GetProperty("wal_metadata").GetProperty("cluster_id")), log.ClusterId);
        Assert.Equal(about.GetProperty("last_entry").GetProperty("index").GetUInt64(), log.LastIndex);
        Assert.Equal(about.GetProperty("last_entry").GetProperty("term").GetUInt64(), log.LastTerm);
        JsonElement state = about.GetProperty("hard_state");
        Assert.Equal(
            new HardState(state.GetProperty("term").GetUInt64(), EtcdSample.Id(state.GetProperty("vote")), state.GetProperty("commit").GetUInt64()),
            log.State);
        Assert.Equal(
            about.GetProperty("wal_snapshot_indexes").EnumerateArray().Select(index => index.GetUInt64()),
            log.Snapshots.Select(made => made.Index));
        Assert.Equal(about.GetProperty("db_consistent_index").GetUInt64(), opened.Included);
        Assert.Equal(log.LastIndex - opened.Included, (ulong)opened.Entries.Count());
    }

    [Theory]
    [MemberData(nameof(Directories))]
    public void The_members_read_from_a_directory_match_those_that_etcd_reported(string directory)
    {
        using EtcdSample sample = new(directory.Split('/')[0]);
        using EtcdDirectory opened = EtcdDirectory.Open(sample.Member(directory));
        // Of members that have not started since only the addresses among each other are on disk.
        bool isStarted = opened.Members.Members.All(member => member.Name.Length > 0);
        Assert.Equal(!directory.StartsWith("restored", StringComparison.Ordinal), isStarted);
        Assert.Equal(
            sample.Expected.GetProperty("members").EnumerateArray().Select(member => Describe(
                member.GetProperty("id").GetString()!, isStarted ? member.GetProperty("name").GetString()! : "",
                member.GetProperty("peer_urls"))).Order(),
            opened.Members.Members.Select(member => $"{member.Id:x} {(isStarted ? member.Name : "")} {string.Join(',', member.PeerUrls)}").Order());
    }

    [Fact]
    public void Membership_changes_are_applied_with_the_rules_of_etcd()
    {
        EtcdMembership members = new();
        static EtcdLogEntry Change(int kind, ulong id, string context) => new(1, 1, true, new Messages.ProtoWriter()
            .WriteNumber(1, 0).WriteNumber(2, (ulong)kind).WriteNumber(3, id).WriteBytes(4, System.Text.Encoding.UTF8.GetBytes(context)).ToArray());
        Assert.True(members.Apply(Change(0, 1, """{"id":1,"peerURLs":["http://a:1"],"name":"a"}""")));
        Assert.False(members.Apply(Change(0, 2, """{"id":2,"peerURLs":["http://a:1"]}""")));
        Assert.True(members.Apply(Change(3, 2, """{"id":2,"peerURLs":["http://b:1"],"isLearner":true}""")));
        Assert.True(members.Members[1].IsLearner);
        Assert.True(members.Apply(Change(0, 2, """{"id":2,"peerURLs":null,"isPromote":true}""")));
        Assert.True(members.Apply(Change(2, 1, """{"id":1,"peerURLs":["http://c:1"]}""")));
        Assert.Equal(("a", "http://c:1", "http://b:1", false),
            (members.Members[0].Name, members.Members[0].PeerUrls[0], members.Members[1].PeerUrls[0], members.Members[1].IsLearner));
        Assert.True(members.Apply(Change(1, 2, "")));
        Assert.False(members.Apply(Change(0, 2, """{"id":2,"peerURLs":["http://d:1"]}""")));
        Assert.Single(members.Members);
    }

    /// <summary>A leader sends entries on while it writes them, so that a learner may have one that the leader lost.</summary>
    [Theory]
    [InlineData(1ul, 3ul)]
    [InlineData(2ul, 2ul)]
    public void An_entry_counts_as_committed_on_the_sole_voter_but_not_on_a_learner(ulong self, ulong known)
    {
        using EtcdSample sample = new("snapshot-3.5.30");
        string directory = Path.Combine(sample.Root, "restored");
        EtcdMemberInfo[] members = [new() { Id = 1, PeerUrls = ["http://a:1"] }, new() { Id = 2, PeerUrls = ["http://b:1"], IsLearner = true }];
        using (EtcdSnapshotFile content = EtcdSnapshotFile.Open(Path.Combine(sample.Root, "snapshot.db"), requiresDigest: true))
            EtcdDirectoryWriter.Write(directory, 9, self, members, content);
        EtcdLogEntry[] entries;
        using (EtcdDirectory written = EtcdDirectory.Open(directory))
            entries = [.. written.Log.Entries];
        using (FileStream file = File.Create(Path.Combine(directory, "member/wal", EtcdLogWriter.FirstSegmentName)))
        {
            EtcdLogWriter log = new(file);
            log.WriteHeader(self, 9);
            foreach (EtcdLogEntry entry in entries)
                log.Write(entry);
            log.Write(new HardState(1, 1, 2));
            log.Write(new EtcdLogEntry(1, 3, false, default));
        }
        using EtcdDirectory opened = EtcdDirectory.Open(directory);
        Assert.Equal((known, 3ul), (opened.Known, opened.Log.LastIndex));
    }

    [Fact]
    public void V2_keys_are_tracked_until_they_are_deleted_or_expire()
    {
        EtcdMembership members = new();
        void Request(string method, string path, ulong ends = 0, bool isConditional = false, bool isRecursive = false, ulong time = 0) =>
            Assert.False(members.Apply(new EtcdLogEntry(1, 1, false, new Messages.ProtoWriter()
                .WriteNumber(1, 1).WriteBytes(2, System.Text.Encoding.UTF8.GetBytes(method)).WriteBytes(
                    3, System.Text.Encoding.UTF8.GetBytes(path)).WriteBytes(4, "v"u8)
                .WriteNumber(5, 0).WriteBytes(6, isConditional ? "old"u8 : default).WriteNumber(7, 0).WriteNumber(9, ends)
                .WriteNumber(12, isRecursive ? 1ul : 0)
                .WriteNumber(15, time).ToArray())));
        Request("PUT", "/1/absent", isConditional: true);
        Assert.Null(members.V2Keys.FirstKey);
        Request("PUT", "/1/a/b");
        Request("PUT", "/1/lock", ends: 100);
        Request("DELETE", "/1/a/b", isConditional: true);
        Assert.Equal("/a/b", members.V2Keys.FirstKey);
        Request("DELETE", "/1/a", isRecursive: true);
        Assert.Equal("/lock", members.V2Keys.FirstKey);
        Request("SYNC", "", time: 99);
        Assert.Equal("/lock", members.V2Keys.FirstKey);
        Request("SYNC", "", time: 100);
        Assert.Null(members.V2Keys.FirstKey);
        Request("POST", "/1");
        Assert.Equal("/1", members.V2Keys.FirstKey);
    }

    [Theory]
    [InlineData("3.4.0", false)]
    [InlineData("3.6.1", false)]
    [InlineData("3.7.0", false)]
    [InlineData("3.8.0", true)]
    [InlineData("4.0", true)]
    [InlineData("new", true)]
    public void Later_etcd_versions_are_recognized(string version, bool isLater) => Assert.Equal(isLater, EtcdVersions.IsLater(version));

    private static string Describe(string id, string name, JsonElement urls) => string.Create(
        CultureInfo.InvariantCulture, $"{id} {name} {string.Join(',', urls.EnumerateArray().Select(url => url.GetString()))}");
}
