using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using RaftKv.Cli.Tools;
using RaftKv.Operations;

namespace RaftKv.Cli.Importing;

/// <summary>
/// The entries of an export that may be imported, in a temporary file. A pipe cannot be read twice, and a file could change after its check.
/// </summary>
internal sealed class CheckedExport : IDisposable
{
    private const int BatchKeysMax = 1920;
    private const int BatchBytesMax = 1024 * 1024;

    // Limits the memory of the search for repeated keys to about 20 MB.
    private const int KeysPerSearchPass = 250_000;

    private readonly BufferedStream _file = new(ScratchFolder.CreateFile("import"), 64 * 1024);

    private CheckedExport()
    {
    }

    /// <summary>The number of entries to import.</summary>
    public long Count { get; private set; }

    /// <summary>The entry that needs the largest request, or null if there is none.</summary>
    public KeyValueDto? Largest { get; private set; }

    /// <summary>The entries that are left out, because they would become permanent.</summary>
    public KeySample KeysWithLease { get; } = new();

    /// <summary>The entries that are imported without their flags.</summary>
    public KeySample KeysWithFlags { get; } = new();

    /// <inheritdoc cref="ExportReader.WasLimited"/>
    public bool WasLimited { get; private set; }

    /// <exception cref="InvalidDataException">The export has a mistake.</exception>
    public static CheckedExport Load(Stream source, ExportFormat format, CancellationToken cancellationToken)
    {
        CheckedExport export = new();
        try
        {
            if (!export.CopyEntries(new ExportReader(source, format), cancellationToken))
                export.RefuseRepeatedKeys(cancellationToken);
            return export;
        }
        catch
        {
            export.Dispose();
            throw;
        }
    }

    /// <summary>Reads the entries in batches that each fit one request to a member.</summary>
    public IEnumerable<List<KeyValueDto>> ReadBatches()
    {
        (List<KeyValueDto> batch, long bytes) = ([], 0);
        foreach ((_, KeyValueDto pair) in ReadEntries())
        {
            if (batch.Count == BatchKeysMax || (batch.Count > 0 && bytes + RequestBytes(pair) > BatchBytesMax))
            {
                yield return batch;
                (batch, bytes) = ([], 0);
            }
            batch.Add(pair);
            bytes += RequestBytes(pair);
        }
        if (batch.Count > 0)
            yield return batch;
    }

    public void Dispose() => _file.Dispose();

    // The key is in a condition too.
    private static long RequestBytes(KeyValueDto pair) => (2L * pair.Key.Length) + pair.Value.Length;

    // Returns whether the keys ascend, as they do in an export that nobody has edited. Then none is repeated.
    private bool CopyEntries(ExportReader reader, CancellationToken cancellationToken)
    {
        using BinaryWriter writer = new(_file, Encoding.UTF8, leaveOpen: true);
        (bool isAscending, byte[] previousKey) = (true, []);
        foreach (ExportEntry entry in reader.ReadEntries())
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (entry.HasLease)
            {
                KeysWithLease.Add(entry.Key);
                continue;
            }
            if (entry.HasFlags)
                KeysWithFlags.Add(entry.Key);
            (isAscending, previousKey) = (isAscending && entry.Key.AsSpan().SequenceCompareTo(previousKey) > 0, entry.Key);
            KeyValueDto pair = KeyValueDto.Of(entry.Key, entry.Value);
            Largest = Largest is null || RequestBytes(pair) > RequestBytes(Largest) ? pair : Largest;
            Count++;
            writer.Write7BitEncodedInt64(entry.Number);
            foreach (byte[] field in (ReadOnlySpan<byte[]>)[entry.Key, entry.Value])
            {
                writer.Write7BitEncodedInt(field.Length);
                writer.Write(field);
            }
        }
        WasLimited = reader.WasLimited;
        return isAscending;
    }

    // Each pass remembers the digests of one share of the keys.
    private void RefuseRepeatedKeys(CancellationToken cancellationToken)
    {
        uint passCount = (uint)(Count / KeysPerSearchPass) + 1;
        Dictionary<UInt128, long> numbersByDigest = [];
        for (uint pass = 0; pass < passCount; pass++)
        {
            numbersByDigest.Clear();
            foreach ((long number, KeyValueDto pair) in ReadEntries())
            {
                cancellationToken.ThrowIfCancellationRequested();
                UInt128 digest = BinaryPrimitives.ReadUInt128LittleEndian(SHA256.HashData(pair.Key.Span));
                if (digest % passCount == pass && !numbersByDigest.TryAdd(digest, number))
                {
                    throw new InvalidDataException(
                        $"Entry {number} repeats the key {KeySample.Quote(pair.Key.Span)} of entry {numbersByDigest[digest]}. Remove one of them.");
                }
            }
        }
    }

    private IEnumerable<(long Number, KeyValueDto Pair)> ReadEntries()
    {
        _file.Position = 0;
        using BinaryReader reader = new(_file, Encoding.UTF8, leaveOpen: true);
        byte[] ReadField() => reader.ReadBytes(reader.Read7BitEncodedInt());
        for (long read = 0; read < Count; read++)
            yield return (reader.Read7BitEncodedInt64(), KeyValueDto.Of(ReadField(), ReadField()));
    }
}
