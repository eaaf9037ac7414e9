using System.Buffers.Binary;
using RaftKv.Raft;

namespace RaftKv.Simulator.Floods;

/// <summary>The value of a flood's write: a marker, the call's ID, and padding. It identifies the call in a command and in the store.</summary>
internal static class FloodValue
{
    public const int BytesMin = 16;

    /// <summary>The ID of a value that no call has written.</summary>
    public const int InvalidId = -1;

    private const int ValueBytesMax = 1 << 16;
    private const int PaddingOffsetsCount = 1 << 20;

    // The log compresses its records, so uniform padding would not load the disk.
    private static readonly byte[] Noise = CreateNoise();

    private static ReadOnlySpan<byte> Marker => "<flood>"u8;

    private static int HeaderBytes => Marker.Length + sizeof(int);

    public static void Write(Span<byte> value, int id)
    {
        PaddingOf(id, value.Length).CopyTo(value[HeaderBytes..]);
        Marker.CopyTo(value);
        BinaryPrimitives.WriteInt32LittleEndian(value[Marker.Length..], id);
    }

    public static int ReadId(ReadOnlySpan<byte> value) =>
        value.StartsWith(Marker) && BinaryPrimitives.ReadInt32LittleEndian(value[Marker.Length..]) is var id
        && value[HeaderBytes..].SequenceEqual(PaddingOf(id, value.Length))
            ? id
            : InvalidId;

    /// <summary>Returns the IDs of all values in an encoded command.</summary>
    public static List<int> FindIds(ReadOnlySpan<byte> command)
    {
        List<int> ids = [];
        while (command.IndexOf(Marker) is >= 0 and var start)
        {
            command = command[(start + Marker.Length)..];
            ids.Add(BinaryPrimitives.ReadInt32LittleEndian(command));
        }
        return ids;
    }

    private static ReadOnlySpan<byte> PaddingOf(int id, int valueBytes) =>
        Noise.AsSpan((int)((uint)id * (ValueBytesMax + 1L) % PaddingOffsetsCount), valueBytes - HeaderBytes);

    // ASCII, because the watches of the key-value workload decode every value.
    private static byte[] CreateNoise()
    {
        SplittableRandom random = new(seed: 1);
        return [.. Enumerable.Range(0, PaddingOffsetsCount + ValueBytesMax).Select(_ => (byte)random.Next(128))];
    }
}
