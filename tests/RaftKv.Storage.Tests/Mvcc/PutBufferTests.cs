using System.Text;
using RaftKv.Raft;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Storage.Tests.Mvcc;

/// <summary>The order in which the puts of a batch are applied.</summary>
public class PutBufferTests
{
    [Fact]
    public void Puts_are_sorted_by_key_and_then_by_arrival()
    {
        var buffer = new PutBuffer();
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(200); seed++)
        {
            var random = new SplittableRandom(seed);
            var keys = new List<byte[]>();
            int shared = random.Next(20);
            int count = random.Next(300);
            for (int i = 0; i < count; i++)
            {
                var key = new byte[shared + random.Range(1, 14)];
                for (int at = shared; at < key.Length; at++)
                    key[at] = (byte)(random.Next(3) * 127);
                keys.Add(key);
                buffer.Add(key, [(byte)i], i, i, i);
            }
            int[] expected = [.. Enumerable.Range(0, count).OrderBy(i => Convert.ToHexString(keys[i]), StringComparer.Ordinal).ThenBy(i => i)];
            Assert.Equal(expected, buffer.SortByKey().ToArray().Select(location => location.Index));
            for (int i = 0; i < count; i++)
            {
                Assert.Equal(keys[i], buffer.KeyOf(buffer[i]).ToArray());
                Assert.Equal([(byte)i], buffer.ValueOf(buffer[i]).ToArray());
                Assert.Equal((i, i, i), (buffer[i].LeaseId, buffer[i].Revision, buffer[i].SubRevision));
            }
            buffer.Clear();
        }
    }

    [Fact]
    public void The_buffer_accepts_only_a_few_megabytes_of_puts()
    {
        var buffer = new PutBuffer();
        Assert.False(PutBuffer.IsSmallEnoughToBuffer(1, 1 << 20));
        Assert.False(buffer.HasRoom(1, 1 << 20));
        var value = new byte[60_000];
        int added = 0;
        for (; buffer.HasRoom(1, value.Length); added++)
            buffer.Add([1], value, 0, 0, 0);
        Assert.InRange((long)added * value.Length, 1L << 20, 16L << 20);
        buffer.Clear();
        Assert.True(buffer.HasRoom(1, value.Length));
        Assert.Equal(0, buffer.SortByKey().Length);
    }

    [Fact]
    public void Keys_that_differ_only_near_their_end_are_sorted_correctly()
    {
        var buffer = new PutBuffer();
        foreach (string key in (string[])["b/long/name/2", "a/long/name/3", "b/long/name/1", "a/long/name/1", "b/long/name/2", "a/long/name/2"])
            buffer.Add(Encoding.ASCII.GetBytes(key), [], 0, 0, 0);

        Assert.Equal([3, 5, 1, 2, 0, 4], buffer.SortByKey().ToArray().Select(location => location.Index));
    }

    [Fact]
    public void The_buffer_of_a_large_batch_is_reused_only_by_large_batches()
    {
        var memory = new GrowableBatchBuffer();
        memory.Reserve(0, 3 << 20);
        byte[] large = memory.Bytes;
        memory.ResetToSmallBuffer();

        memory.Reserve(0, 100).Fill(7);
        Assert.NotSame(large, memory.Bytes);
        memory.Reserve(100, 2 << 20);

        Assert.Same(large, memory.Bytes);
        Assert.Equal(100, large.AsSpan(0, 100).Count((byte)7));
    }
}
