using RaftKv.EtcdFiles.Bolt;
using RaftKv.EtcdSamples;

namespace RaftKv.EtcdFiles.Tests;

/// <summary>Parts that are missing, cut off, of a later version or full of other bytes: one sentence that names the file, and nothing else.</summary>
public sealed class DamageTests
{
    private const string Sample = "single-3.5.30";

    [Theory]
    [InlineData("member/snap/db", "db is missing")]
    [InlineData("member/wal/0000000000000000-0000000000000000.wal", "wal holds no etcd log")]
    public void A_missing_file_is_named_in_the_error(string file, string sentence)
    {
        using EtcdSample sample = new(Sample);
        File.Delete(Path.Combine(sample.Root, file));
        Assert.Contains(sentence, Assert.Throws<EtcdFileException>(() => EtcdDirectory.Open(sample.Root)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_database_in_use_is_refused()
    {
        using EtcdSample sample = new(Sample);
        using FileStream running = new(Path.Combine(sample.Root, "member/snap/db"), FileMode.Open, FileAccess.ReadWrite, FileShare.None);
        EtcdFileException refused = Assert.Throws<EtcdFileException>(() => EtcdDirectory.Open(sample.Root));
        Assert.Contains("in use by a running etcd", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_torn_last_record_is_dropped_and_a_corrupt_record_is_rejected()
    {
        using EtcdSample sample = new(Sample);
        string log = Path.Combine(sample.Root, "member", "wal", "0000000000000000-0000000000000000.wal");
        byte[] whole = File.ReadAllBytes(log);
        int end = whole.AsSpan().LastIndexOfAnyExcept((byte)0);
        File.WriteAllBytes(log, whole[..(end - 4)]);
        using (EtcdDirectory opened = EtcdDirectory.Open(sample.Root))
            Assert.Equal((73ul, 2ul), (opened.Log.LastIndex, opened.Log.State.Term - 1));
        whole[end - 200] ^= 1;
        File.WriteAllBytes(log, whole);
        EtcdFileException damaged = Assert.Throws<EtcdFileException>(() => EtcdDirectory.Open(sample.Root));
        Assert.Equal(log, damaged.File);
        Assert.InRange(damaged.Offset, end - 600, end);
    }

    [Long]
    [Fact]
    public void A_randomly_corrupted_file_is_read_or_rejected_with_a_one_line_error()
    {
        using EtcdSample sample = new("killed-three-3.5.30");
        string member = sample.Member("killed-three-3.5.30/r1");
        ulong state = 0x9E3779B97F4A7C15;
        ulong Next(int below)
        {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            return state % (ulong)below;
        }
        foreach (string file in Directory.GetFiles(member, "*", SearchOption.AllDirectories))
        {
            byte[] whole = File.ReadAllBytes(file);
            int used = whole.AsSpan().LastIndexOfAnyExcept((byte)0) + 1;
            for (int round = 0; round < 120; round++)
            {
                byte[] bytes = [.. whole];
                for (int change = 0; change < 1 + (round % 3); change++)
                    bytes[Next(used)] = (byte)Next(256);
                File.WriteAllBytes(file, round % 10 == 0 ? bytes[..(int)Next(used)] : bytes);
                try
                {
                    using EtcdDirectory opened = EtcdDirectory.Open(member);
                    foreach (string bucket in opened.Database.ListBuckets())
                        ReadAll(opened.Database.Read(bucket));
                }
                catch (EtcdFileException refused)
                {
                    Assert.DoesNotContain('\n', refused.Message);
                }
            }
            File.WriteAllBytes(file, whole);
        }
    }

    private static void ReadAll(BoltCursor cursor)
    {
        while (cursor.MoveNext())
            _ = cursor.Value.Length;
    }
}
