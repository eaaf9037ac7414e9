using RaftKv.Storage.Pages;
using RaftKv.Storage.Trees;

namespace RaftKv.Storage.Mvcc;

/// <summary>Finds the version that a key had at a past position (revision and order).</summary>
/// <remarks>
/// A replaced version is stored with the change that replaced it, or in the history tree if that change is in format 2 or has no room for it. A
/// lookup therefore follows a chain backward from a later change. To keep chains short, every 64th version leaves a chain anchor, which is a history
/// entry without a value. The lookup starts at the key's first history entry after the position.
/// </remarks>
internal sealed class PastVersionFinder(VersionReader versionReader)
{
    /// <summary>The number of versions of a key between two chain anchors.</summary>
    public const int VersionsPerChainAnchor = 64;

    // The most steps to follow back from the newest version. For longer chains, searching the history tree is faster.
    private const int ChainStepsFromNewestMax = 4;

    private readonly TreeCursor _historyCursor = new(versionReader.PageReader, versionReader.Trees[MvccTreeId.History].Root);
    private byte[] _historyKey = [];

    /// <summary>The number of steps along chains and of searches in the history tree so far.</summary>
    public long LookupCount { get; private set; }

    /// <summary>Finds a key's last version or tombstone at or before a position. The record is valid until the reader's next access.</summary>
    /// <returns>False if there is none, or if it has been removed.</returns>
    public bool TryFindAtOrBefore(ReadOnlySpan<byte> key, (long Revision, int SubRevision) position, out VersionRecord record)
    {
        bool exists = versionReader.TryGetNewest(key, out record);
        if (exists && record.Position.CompareTo(position) <= 0)
            return true;
        return TryFindOlderThanNewest(key, exists ? record.Position : null, position, out record);
    }

    /// <summary>Like <see cref="TryFindAtOrBefore"/>, for a key whose newest version is known to be after the position.</summary>
    /// <param name="key">The key.</param>
    /// <param name="newestPosition">The position of the key's newest version, or null if the key is deleted.</param>
    /// <param name="position">The latest position to accept.</param>
    /// <param name="record">The version that was found.</param>
    public bool TryFindOlderThanNewest(
        ReadOnlySpan<byte> key, (long Revision, int SubRevision)? newestPosition, (long Revision, int SubRevision) position,
        out VersionRecord record)
    {
        if (versionReader.FormatVersion >= StoreFormatVersion.EmbeddedPreviousVersions)
        {
            if (newestPosition is not null && TryFollowPreviousVersions(newestPosition.Value, position, ChainStepsFromNewestMax, out record))
                return true;
            if (FirstPositionAfter(key, position, newestPosition) is { } laterPosition
                && TryFollowPreviousVersions(laterPosition, position, int.MaxValue, out record))
                return true;
        }
        LookupCount++;
        bool hasEntry = VersionReader.SeekHistory(_historyCursor, key, position.Revision, position.SubRevision, exact: false)
            && !_historyCursor.Value.IsEmpty;
        record = hasEntry ? VersionRecord.Parse(_historyCursor.Value, _historyCursor.IsValueOverflow) : default;
        return hasEntry;
    }

    // Returns the position of the key's first history entry after a position, or of its newest version if there is no such entry.
    private (long Revision, int SubRevision)? FirstPositionAfter(
        ReadOnlySpan<byte> key, (long Revision, int SubRevision) position, (long Revision, int SubRevision)? newestPosition)
    {
        ScratchBuffer.EnsureCapacity(ref _historyKey, 2 * HistoryKeyCodec.EncodedLength(key.Length));
        int length = HistoryKeyCodec.Write(_historyKey, key, position.Revision, position.SubRevision);
        Span<byte> seekKey = _historyKey.AsSpan(0, length);
        bool hasEntry = _historyCursor.SeekAtLeast(seekKey);
        Span<byte> foundKey = _historyKey.AsSpan(length, length);
        while (hasEntry && _historyCursor.KeyLength == length)
        {
            _historyCursor.CopyKey(foundKey);
            if (!foundKey[..^HistoryKeyCodec.RevisionSuffixBytes].SequenceEqual(seekKey[..^HistoryKeyCodec.RevisionSuffixBytes]))
                break;
            (long Revision, int SubRevision) laterPosition = HistoryKeyCodec.ReadRevisionSuffix(foundKey[^HistoryKeyCodec.RevisionSuffixBytes..]);
            if (laterPosition.CompareTo(position) > 0)
                return laterPosition;
            hasEntry = _historyCursor.MoveNext();
        }
        return newestPosition;
    }

    // Follows replaced versions backward from a later change until it reaches the position. Returns false if the chain continues in the history tree,
    // ends, or exceeds the step limit.
    private bool TryFollowPreviousVersions(
        (long Revision, int SubRevision) startPosition, (long Revision, int SubRevision) position, int stepsMax, out VersionRecord record)
    {
        PagePointer revisionsRoot = versionReader.Trees[MvccTreeId.Revisions].Root;
        Span<byte> changeKey = stackalloc byte[HistoryKeyCodec.RevisionSuffixBytes];
        for (int steps = 0; steps < stepsMax; steps++)
        {
            LookupCount++;
            versionReader.PageReader.Pin();
            HistoryKeyCodec.WriteRevisionSuffix(changeKey, startPosition.Revision, startPosition.SubRevision);
            Invariant.Check(
                TreePointReader.TryGet(versionReader.PageReader, revisionsRoot, changeKey, out ReadOnlySpan<byte> value, out bool isOverflow));
            RevisionsTreeEntry change = RevisionsTreeEntry.Parse(value, isOverflow);
            if (!change.HasPreviousVersion)
                break;
            record = change.PreviousVersion;
            if (record.Position.CompareTo(position) <= 0)
                return true;
            Invariant.Check(record.Position.CompareTo(startPosition) < 0);
            startPosition = record.Position;
        }
        record = default;
        return false;
    }
}
