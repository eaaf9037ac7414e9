using System.Text;
using RaftKv.EtcdFiles.Log;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Messages;
using RaftKv.EtcdFiles.Snapshots;
using RaftKv.EtcdSamples;

namespace RaftKv.EtcdFiles.Tests;

/// <summary>Logs of members that were sent snapshots or refused learners, at the moments at which a real etcd is hard to kill.</summary>
public sealed class LivedLogTests : IDisposable
{
    private readonly EtcdSample _sample = new("snapshot-3.5.30");
    private readonly string _directory;

    /// <summary>The sole voter 1, with a database that includes entry 1.</summary>
    public LivedLogTests()
    {
        _directory = Path.Combine(_sample.Root, "restored");
        using EtcdSnapshotFile content = EtcdSnapshotFile.Open(Path.Combine(_sample.Root, "snapshot.db"), requiresDigest: true);
        EtcdDirectoryWriter.Write(_directory, 9, 1, [new EtcdMemberInfo { Id = 1, PeerUrls = ["http://1:1"] }], content);
    }

    /// <summary>An entry is term/index, a snapshot s, a commit c. What is read: first, last with its term, and the entries.</summary>
    [Theory]
    [InlineData("1/1 1/2 s2/9 c9 2/10", "10 2/10 [10]")]
    [InlineData("1/1 1/2 s2/9 2/10", "10 2/10 [10]")]
    [InlineData("1/1 1/2 s2/9 c9", "10 2/9 []")]
    [InlineData("s2/9 c9", "10 2/9 []")]
    [InlineData("1/1 1/2 s2/9 c9 2/10 s3/20 c20 3/21 3/22", "21 3/22 [21,22]")]
    [InlineData("1/1 1/2 1/3 1/4 s2/3 c3", "4 2/3 []")]
    [InlineData("1/1 1/2 1/3 1/4 s2/3 c3 2/4", "4 2/4 [4]")]
    [InlineData("1/1 1/2 c2 s2/9", "1 1/2 [1,2]")]
    [InlineData("1/1 1/2 c2 s2/4 2/3 2/4 2/5 c5", "1 2/5 [1,2,3,4,5]")]
    [InlineData("1/1 1/2 1/3 c3 s1/2", "1 1/3 [1,2,3]")]
    public void The_log_starts_after_a_received_snapshot_only_if_that_snapshot_was_committed(string records, string read)
    {
        EtcdLog log = Read(records);
        Assert.Equal(read, $"{log.FirstIndex} {log.LastTerm}/{log.LastIndex} [{string.Join(',', log.Entries.Select(entry => entry.Index))}]");
        Assert.Equal(log.LastTerm, log.TermOf(log.LastIndex));
    }

    [Theory]
    [InlineData("1/1 1/2 2/10")]
    [InlineData("1/1 1/2 s2/8 c8 2/10")]
    public void A_log_gap_that_no_snapshot_covers_is_reported_as_corruption(string records) =>
        Assert.Contains("is damaged", Assert.Throws<EtcdFileException>(() => Read(records)).Message, StringComparison.Ordinal);

    [Fact]
    public void An_invalid_entry_is_reported_at_the_offset_of_its_own_record()
    {
        Read("1/1 1/2");
        long offset = new FileInfo(Path.Combine(_directory, "member/wal", EtcdLogWriter.FirstSegmentName)).Length;

        Assert.Equal(offset, Assert.Throws<EtcdFileException>(() => Read("1/1 1/2 2/10")).Offset);
    }

    [Fact]
    public void An_unapplied_second_learner_is_dropped_before_etcd_3_6_and_otherwise_rejected()
    {
        static EtcdLogEntry Add(ulong id, ulong kind) => new(1, id, true, new ProtoWriter().WriteNumber(2, kind).WriteNumber(3, id)
            .WriteBytes(4, Encoding.UTF8.GetBytes($$"""{"id":{{id}},"peerURLs":["http://{{id}}:1"]}""")).ToArray());
        Write(log => Array.ForEach([Add(1, 0), Add(2, 3), Add(3, 3)], log.Write));
        using (EtcdDirectory opened = EtcdDirectory.Open(_directory))
            Assert.Equal([1ul, 2ul], opened.Members.Members.Select(member => member.Id));

        LaterEtcd.ConvertDirectory(_directory, "3.6.0");
        EtcdFileException refused = Assert.Throws<EtcdFileException>(() => EtcdDirectory.Open(_directory));
        Assert.Contains("start etcd again", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void An_etcd_3_7_directory_without_its_newest_snapshot_database_is_rejected()
    {
        LaterEtcd.ConvertDirectory(_directory, "3.7.0");
        Read("1/1 s2/9 c9");
        EtcdFileException refused = Assert.Throws<EtcdFileException>(() => EtcdDirectory.Open(_directory));
        Assert.Contains("0000000000000009.snap.db with the later entries is missing", refused.Message, StringComparison.Ordinal);
    }

    public void Dispose() => _sample.Dispose();

    private EtcdLog Read(string records)
    {
        Write(log =>
        {
            foreach (string record in records.Split(' '))
            {
                ulong[] numbers = Array.ConvertAll(record.TrimStart('s', 'c').Split('/'), ulong.Parse);
                if (record[0] == 'c')
                    log.Write(new HardState(3, 0, numbers[0]));
                else if (record[0] == 's')
                    log.WriteSnapshotRecord(numbers[1], numbers[0]);
                else
                    log.Write(new EtcdLogEntry(numbers[0], numbers[1], false, default));
            }
        });
        return EtcdLog.Read(Path.Combine(_directory, "member/wal"), _ => true);
    }

    private void Write(Action<EtcdLogWriter> fill)
    {
        using FileStream file = File.Create(Path.Combine(_directory, "member/wal", EtcdLogWriter.FirstSegmentName));
        EtcdLogWriter log = new(file);
        log.WriteHeader(1, 9);
        fill(log);
    }
}
