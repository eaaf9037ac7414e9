using System.Text.Json;
using RaftKv.EtcdFiles.Bolt;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.EtcdSamples;

namespace RaftKv.EtcdFiles.Tests;

/// <summary>Snapshots: read, checked and written.</summary>
public sealed class SnapshotTests
{
    private const string Sample = "snapshot-3.5.30";

    [Fact]
    public void The_status_of_a_snapshot_matches_the_output_of_the_etcd_tool()
    {
        using EtcdSample sample = new(Sample);
        using EtcdSnapshotFile file = EtcdSnapshotFile.Open(Path.Combine(sample.Root, "snapshot.db"), requiresDigest: true);
        JsonElement status = sample.About.GetProperty("snapshot_status");
        Assert.Equal(
            new EtcdSnapshotStatus(
                status.GetProperty("hash").GetUInt32(), status.GetProperty("revision").GetInt64(), status.GetProperty("totalKey").GetInt64(),
                status.GetProperty("totalSize").GetInt64()),
            file.Examine());
    }

    [Fact]
    public void A_directory_written_from_a_snapshot_has_its_data_and_the_given_members()
    {
        using EtcdSample sample = new(Sample);
        string directory = Path.Combine(sample.Root, "restored");
        EtcdMemberInfo[] members =
        [
            new() { Id = 7, Name = "a", PeerUrls = ["http://127.0.0.1:1"] },
            new() { Id = 3, Name = "b", PeerUrls = ["http://127.0.0.1:2"] },
        ];
        using EtcdSnapshotFile file = EtcdSnapshotFile.Open(Path.Combine(sample.Root, "snapshot.db"), requiresDigest: true, revisionsSkipped: 1000);
        EtcdDirectoryWriter.Write(directory, 99, 7, members, file);

        using EtcdDirectory opened = EtcdDirectory.Open(directory);
        Assert.Equal((7ul, 99ul, 2ul, 2ul), (opened.Log.NodeId, opened.Log.ClusterId, opened.Log.LastIndex, opened.Included));
        Assert.Equal([3ul, 7ul], opened.Members.Members.Select(member => member.Id));
        Assert.Equal(1027, EtcdDatabase.CompactedRevision(opened.Meta));
        Assert.Equal(Entries(file, EtcdDatabase.Leases), Entries(opened.Database, EtcdDatabase.Leases));
        Assert.Throws<EtcdFileException>(() => EtcdDirectoryWriter.Write(directory, 99, 7, members, file));
    }

    [Fact]
    public void Large_buckets_and_values_are_read_back_as_they_were_written()
    {
        using TemporaryFolder folder = new();
        string path = Path.Combine(folder.Path, "db");
        void Fill(BoltWriter writer)
        {
            writer.AddEmptyBucket("alarm");
            writer.BeginBucket("key");
            for (int at = 0; at < 30_000; at++)
                writer.Add(Key(at), new byte[at % 5000 == 0 ? 200_000 : at % 90]);
            writer.EndBucket();
        }
        BoltLayout layout = BoltWriter.Measure(Fill);
        using (FileStream file = File.Create(path))
            BoltWriter.Write(file, layout, Fill);
        Assert.Equal(layout.Length, new FileInfo(path).Length);
        using BoltFile database = BoltFile.Open(path);
        Assert.Equal(["alarm", "key"], database.ListBuckets());
        BoltCursor cursor = database.Read("key");
        for (int at = 0; at < 30_000; at++)
        {
            Assert.True(cursor.MoveNext());
            Assert.True(cursor.Key.SequenceEqual(Key(at)));
            Assert.Equal(at % 5000 == 0 ? 200_000 : at % 90, cursor.Value.Length);
        }
        Assert.False(cursor.MoveNext());
        Assert.False(database.Read("nothing").MoveNext());
    }

    [Theory]
    [InlineData(94240 - 1, "has no digest")]
    [InlineData(94240 - 512, "does not match its digest")]
    public void A_truncated_snapshot_is_rejected(int length, string sentence)
    {
        using EtcdSample sample = new(Sample);
        string path = Path.Combine(sample.Root, "snapshot.db");
        File.WriteAllBytes(path, File.ReadAllBytes(path)[..length]);
        Assert.Contains(
            sentence, Assert.Throws<EtcdFileException>(() => EtcdSnapshotFile.Open(path, requiresDigest: true)).Message, StringComparison.Ordinal);
    }

    private static byte[] Key(int at)
    {
        byte[] key = new byte[17];
        EtcdDatabase.WritePlace(key, at, 0, isDeletion: false);
        return key;
    }

    private static List<string> Entries(BoltFile database, string bucket)
    {
        List<string> entries = [];
        BoltCursor cursor = database.Read(bucket);
        while (cursor.MoveNext())
            entries.Add($"{Convert.ToHexString(cursor.Key)} {Convert.ToHexString(cursor.Value)}");
        return entries;
    }

    private static List<string> Entries(EtcdSnapshotFile file, string bucket)
    {
        using TemporaryFolder folder = new();
        string path = Path.Combine(folder.Path, "db");
        using (FileStream copy = File.Create(path))
            new EtcdSnapshotWriter(file, []).Write(copy);
        using BoltFile database = BoltFile.Open(path);
        return Entries(database, bucket);
    }
}
