using System.Buffers;
using RaftKv.Commands;

namespace RaftKv.Backups;

/// <summary>Parses the content of change files.</summary>
internal static class ChangeFileParser
{
    /// <summary>Returns the entries. Each is valid until the next is read.</summary>
    /// <exception cref="InvalidDataException">The content is truncated or damaged.</exception>
    public static IEnumerable<BackupEntry> ParseEntries(IEnumerable<ReadOnlyMemory<byte>> content)
    {
        ArrayBufferWriter<byte> buffer = new();
        foreach (ReadOnlyMemory<byte> piece in ChangeFileCompressor.Decompress(content))
        {
            buffer.Write(piece.Span);
            ReadOnlyMemory<byte> unparsedBytes = buffer.WrittenMemory;
            while (BackupEntry.TryRead(ref unparsedBytes, out BackupEntry entry))
                yield return entry;
            if (unparsedBytes.Length == buffer.WrittenCount)
                continue;
            buffer.ResetWrittenCount();
            buffer.Write(unparsedBytes.Span);
        }
        if (buffer.WrittenCount > 0)
            throw new InvalidDataException("the change file is truncated");
    }

    /// <summary>
    /// Whether two change files have different writes in the revision range (after, last]. Returns false if a file is damaged or missing.
    /// </summary>
    public static bool HaveDifferentWrites(
        IEnumerable<ReadOnlyMemory<byte>> left, IEnumerable<ReadOnlyMemory<byte>> right, long afterRevision, long lastRevision)
    {
        IEnumerable<BackupEntry> ReadKeyVersions(IEnumerable<ReadOnlyMemory<byte>> content) => ParseEntries(content)
            .TakeWhile(entry => entry.Kind == BackupEntryKind.KeyVersion && entry.Revision <= lastRevision).Where(
                entry => entry.Revision > afterRevision);

        try
        {
            using IEnumerator<BackupEntry> rightVersions = ReadKeyVersions(right).GetEnumerator();
            return ReadKeyVersions(left).Any(version => !rightVersions.MoveNext() || !AreSame(version, rightVersions.Current))
                || rightVersions.MoveNext();
        }
        catch (Exception e) when (e is InvalidDataException or FileNotFoundException)
        {
            return false;
        }
    }

    // An empty value matches any value, because the store may have dropped a transient value between the two reads.
    private static bool AreSame(in BackupEntry left, in BackupEntry right) =>
        (left.Revision, left.SubRevision, left.LeaseId, left.ToStoredVersion()
            .Version) == (right.Revision, right.SubRevision, right.LeaseId, right.ToStoredVersion()
            .Version)
        && left.Key.Span.SequenceEqual(right.Key.Span)
        && (left.Value.IsEmpty || right.Value.IsEmpty || left.Value.Span.SequenceEqual(right.Value.Span));
}
