using System.Buffers.Binary;
using System.Reflection;
using System.Text;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace RaftKv.Etcd.Tests.Authorities;

/// <summary>Encodes the requests of one HTTP/2 connection. It picks at random among the forms that HPACK and the framing allow.</summary>
internal sealed class HeaderEncoder(Random random)
{
    private const int TableBytesMax = 4096;
    private const int FirstDynamicIndex = 62;

    // Kestrel's code table is independent of the one under test.
    private static readonly Func<int, (uint Code, int Bits)> HuffmanCodeOf = typeof(KestrelServerOptions).Assembly
        .GetType("System.Net.Http.HPack.Huffman", throwOnError: true)!.GetMethod("Encode", BindingFlags.Public | BindingFlags.Static)!
        .CreateDelegate<Func<int, (uint, int)>>();

    private readonly List<(string Name, string Value)> _table = [];

    /// <summary>The connection preface, and empty settings.</summary>
    public static byte[] Preface => [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. Frame(type: 4, flags: 0, stream: 0, [])];

    public static byte[] Frame(byte type, int flags, int stream, ReadOnlySpan<byte> payload)
    {
        byte[] frame = [0, (byte)(payload.Length >> 8), (byte)payload.Length, type, (byte)flags, 0, 0, 0, 0, .. payload];
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(5), stream);
        return frame;
    }

    /// <summary>Returns the frames of a GET request. Each character of a header stands for one byte.</summary>
    public byte[] Encode(int stream, string path, string authority, string note = "")
    {
        // A size update may begin a block.
        List<byte> block = random.Next(8) == 0 ? Integer(0x20, 5, TableBytesMax) : [];
        (string, string)[] pseudoHeaders = [(":method", "GET"), (":scheme", "http"), (":path", path), (":authority", authority)];
        random.Shuffle(pseudoHeaders);
        foreach ((string name, string value) in pseudoHeaders.Append(("x-note", note)))
            block.AddRange(Field(name, value));
        return Split(stream, [.. block]);
    }

    private static List<byte> Integer(int pattern, int prefixBits, int number)
    {
        int prefixMax = (1 << prefixBits) - 1;
        List<byte> bytes = [(byte)(pattern | Math.Min(number, prefixMax))];
        for (int rest = number - prefixMax; rest >= 0; rest = rest < 128 ? -1 : rest >> 7)
            bytes.Add((byte)((rest & 127) | (rest < 128 ? 0 : 128)));
        return bytes;
    }

    private List<byte> Field(string name, string value)
    {
        if (_table.IndexOf((name, value)) is >= 0 and var known && random.Next(2) == 0)
            return Integer(0x80, 7, FirstDynamicIndex + known);
        int[] nameIndexes =
        [
            0, name == ":authority" ? 1 : 0,
            .. _table.Index().Where(entry => entry.Item.Name == name).Select(entry => FirstDynamicIndex + entry.Index),
        ];
        int nameIndex = nameIndexes[random.Next(random.Next(2) == 0 ? 2 : nameIndexes.Length)];
        bool isIndexed = random.Next(2) == 0;
        List<byte> field = isIndexed ? Integer(0x40, 6, nameIndex) : Integer(random.Next(2) * 0x10, 4, nameIndex);
        field.AddRange([.. nameIndex == 0 ? Text(name) : [], .. Text(value)]);
        if (isIndexed)
            _table.Insert(0, (name, value));
        while (_table.Sum(entry => entry.Name.Length + entry.Value.Length + 32) > TableBytesMax)
            _table.RemoveAt(_table.Count - 1);
        return field;
    }

    private List<byte> Text(string text)
    {
        if (random.Next(2) == 0)
            return [.. Integer(0, 7, text.Length), .. Encoding.Latin1.GetBytes(text)];
        string bits = string.Concat(text.Select(symbol => HuffmanCodeOf(symbol)).Select(symbol => $"{symbol.Code:B32}"[..symbol.Bits]));
        byte[] coded = [.. bits.Chunk(8).Select(chunk => Convert.ToByte(new string(chunk).PadRight(8, '1'), 2))];
        return [.. Integer(0x80, 7, coded.Length), .. coded];
    }

    private byte[] Split(int stream, ReadOnlySpan<byte> block)
    {
        const int EndStream = 1, EndHeaders = 4, Padded = 8, Priority = 0x20;
        List<byte> frames = [];
        do
        {
            int length = Math.Min(random.Next(2) == 0 ? block.Length : random.Next(block.Length + 1), 16_000);
            int flags = length == block.Length ? EndHeaders : 0;
            // Kestrel refuses a frame that has padding but no part of the block.
            byte[] padding = new byte[length == 0 ? 0 : random.Next(2) * random.Next(256)];
            byte[] priority = random.Next(3) == 0 ? [0, 0, 0, 0, 15] : [];
            frames.AddRange(frames.Count > 0 ? Frame(type: 9, flags, stream, block[..length]) : Frame(
                type: 1, flags | EndStream | (padding.Length > 0 ? Padded : 0) | (priority.Length > 0 ? Priority : 0), stream,
                [.. padding.Length > 0 ? [(byte)padding.Length] : (byte[])[], .. priority, .. block[..length], .. padding]));
            block = block[length..];
        }
        while (!block.IsEmpty);
        return [.. frames];
    }
}
