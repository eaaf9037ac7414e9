using Etcdserverpb;
using Google.Protobuf;

namespace RaftKv.Load.Clusters;

/// <summary>Numbered keys of 16 bytes under one prefix, with values that cannot be compressed.</summary>
internal sealed class KeySet(int count, int valueBytes)
{
    private const int PutsPerTransaction = 125;
    private const int NoiseBytes = 16 << 20;

    private static readonly byte[] Noise = MakeNoise();

    /// <summary>Where the range of all such keys begins.</summary>
    public static ByteString First { get; } = ByteString.CopyFromUtf8("/load/");

    /// <summary>Where it ends.</summary>
    public static ByteString End { get; } = ByteString.CopyFromUtf8("/load0");

    public int Count => count;

    public static ByteString Key(int number) => ByteString.CopyFromUtf8($"/load/{number:D10}");

    public ByteString AnyKey() => Key(Random.Shared.Next(count));

    public ByteString Value() => UnsafeByteOperations.UnsafeWrap(Noise.AsMemory(Random.Shared.Next(NoiseBytes - valueBytes), valueBytes));

    /// <summary>Puts all keys in their order, and returns the revision of each.</summary>
    public async Task<long[]> FillAsync(ApiConnection connection)
    {
        long[] revisions = new long[count];
        foreach (int[] numbers in Enumerable.Range(0, count).Chunk(PutsPerTransaction))
        {
            TxnResponse response = await connection.Kv.TxnAsync(Puts(numbers));
            revisions.AsSpan(numbers[0], numbers.Length).Fill(response.Header.Revision);
        }
        return revisions;
    }

    /// <summary>One transaction that puts these keys.</summary>
    public TxnRequest Puts(IEnumerable<int> numbers) => new()
    {
        Success = { numbers.Select(number => new RequestOp { RequestPut = new PutRequest { Key = Key(number), Value = Value() } }) },
    };

    private static byte[] MakeNoise()
    {
        byte[] noise = new byte[NoiseBytes];
        Random.Shared.NextBytes(noise);
        return noise;
    }
}
