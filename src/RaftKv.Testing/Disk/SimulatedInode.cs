using RaftKv.Raft;

namespace RaftKv.Testing.Disk;

/// <summary>One file's content, both in the cache and on the disk. It also keeps every version of each sector written since the last flush.</summary>
/// <remarks>
/// The page cache holds one copy of each sector. So after a crash, a sector reflects some prefix of its pending writes, and each sector can have a
/// different prefix. A disk guarantees no more than that without a flush.
/// </remarks>
internal sealed class SimulatedInode
{
    public const int SectorBytes = 512;

    private SparseByteArray _cachedContent = new();
    private readonly SortedList<long, List<SectorVersion>> _unflushedSectors = [];
    private readonly List<(long Sequence, long Length)> _unflushedLengthChanges = [];
    private readonly SparseByteArray _durableContent = new();
    private readonly List<(long Offset, long Length)> _unreadableRanges = [];

    // Buffers that a flush has freed are reused for later writes.
    private readonly Stack<List<SectorVersion>> _sectorVersionListPool = new();
    private readonly Stack<byte[]> _sectorBufferPool = new();
    private long _durableLength;
    private long _changeSequence;

    // An acknowledged write that is withheld. It is lost permanently once a later write is flushed, because only then is the gap detectable.
    private (long Offset, byte[] Content)? _withheldWrite;
    private bool _hasWriteAfterWithheldWrite;
    private bool _flushFailed;

    public SimulatedInode()
    {
    }

    private SimulatedInode(SparseByteArray content, long length, List<(long Offset, long Length)> unreadable)
    {
        _unreadableRanges.AddRange(unreadable);
        _durableContent = content;
        _cachedContent = content.Clone();
        _durableLength = length;
        Length = length;
    }

    public long Length { get; private set; }

    public int OpenHandleCount { get; set; }

    public void Read(long offset, Span<byte> destination) => _cachedContent.Read(offset, destination);

    public void Write(long offset, ReadOnlySpan<byte> source)
    {
        if (source.IsEmpty)
            return;
        // Perform the withheld write if the file is being reused, as a write at an earlier offset shows. A write of zeros cannot reveal the gap.
        if (_withheldWrite is { } withheldWrite && offset < withheldWrite.Offset)
            ApplyWithheldWrite();
        _hasWriteAfterWithheldWrite |= _withheldWrite is not null && source.ContainsAnyExcept((byte)0);
        _cachedContent.Write(offset, source);
        _changeSequence++;
        if (offset + source.Length > Length)
        {
            Length = offset + source.Length;
            _unflushedLengthChanges.Add((_changeSequence, Length));
        }

        RecordSectorVersions(offset / SectorBytes, (offset + source.Length - 1) / SectorBytes);
    }

    /// <summary>Withholds a write. It is lost permanently once a later write is flushed.</summary>
    public void WithholdWrite(long offset, ReadOnlySpan<byte> source)
    {
        ApplyWithheldWrite();
        (_withheldWrite, _hasWriteAfterWithheldWrite) = ((offset, source.ToArray()), false);
        if (offset + source.Length > Length)
            SetLength(offset + source.Length);
    }

    /// <summary>Performs the withheld write after all, because its loss could not be detected.</summary>
    public void ApplyWithheldWrite()
    {
        if (_withheldWrite is not { } withheldWrite)
            return;
        _withheldWrite = null;
        Write(withheldWrite.Offset, withheldWrite.Content);
        _durableContent.Write(withheldWrite.Offset, withheldWrite.Content);
        _durableLength = Math.Max(_durableLength, withheldWrite.Offset + withheldWrite.Content.Length);
    }

    public void SetLength(long length)
    {
        _changeSequence++;
        if (length < Length)
        {
            _cachedContent.Truncate(length);
            if (length % SectorBytes != 0)
                RecordSectorVersions(length / SectorBytes, length / SectorBytes);
            long[] truncatedSectors = [.. _unflushedSectors.Keys.Where(sector => sector * SectorBytes >= length)];
            foreach (long sector in truncatedSectors)
                RecordSectorVersions(sector, sector);
        }

        Length = length;
        _unflushedLengthChanges.Add((_changeSequence, length));
    }

    public void Flush()
    {
        if (_hasWriteAfterWithheldWrite)
            _withheldWrite = null;
        ApplyUnflushedLengthChanges(long.MaxValue);
        for (int i = 0; i < _unflushedSectors.Count; i++)
            _durableContent.Write(_unflushedSectors.GetKeyAtIndex(i) * SectorBytes, _unflushedSectors.GetValueAtIndex(i)[^1].Content);
        _durableContent.Truncate(_durableLength);
        ClearUnflushedChanges();
    }

    /// <summary>
    /// Simulates a failed flush. Only some sectors reach the disk, but the cache marks all as clean. So no later flush writes the rest, although
    /// reads still see them.
    /// </summary>
    public void FailFlush(SplittableRandom random)
    {
        foreach ((long sector, List<SectorVersion> versions) in _unflushedSectors)
        {
            if (random.Chance(0.5))
                _durableContent.Write(sector * SectorBytes, versions[^1].Content);
        }

        if (random.Chance(0.5))
            ApplyUnflushedLengthChanges(long.MaxValue);
        ClearUnflushedChanges();
        _flushFailed = true;
    }

    /// <summary>Called when the process that had the file open has died. The cache drops the data that a failed flush did not write.</summary>
    public void OnProcessDied()
    {
        OpenHandleCount = 0;
        ApplyWithheldWrite();
        if (!_flushFailed)
            return;
        _cachedContent = _durableContent.Clone();
        Length = _unflushedLengthChanges.Count > 0 ? _unflushedLengthChanges[^1].Length : _durableLength;
        foreach ((long sector, List<SectorVersion> versions) in _unflushedSectors)
            _cachedContent.Write(sector * SectorBytes, versions[^1].Content);
        _cachedContent.Truncate(Length);
        _flushFailed = false;
    }

    /// <summary>
    /// Returns the number of crash outcomes for each unflushed item. The length comes first, followed by each sector in order. Outcome n keeps the
    /// first n pending changes of its item.
    /// </summary>
    public IEnumerable<int> CrashOutcomeCounts() =>
        _unflushedSectors.Values.Select(versions => versions.Count + 1).Prepend(_unflushedLengthChanges.Count + 1);

    /// <summary>Returns the file after a crash, given one outcome for each of <see cref="CrashOutcomeCounts"/>.</summary>
    public SimulatedInode CopyAfterCrash(IEnumerator<int> crashOutcomes)
    {
        SparseByteArray content = _durableContent.Clone();
        long length = _durableLength;
        foreach ((long _, long newLength) in _unflushedLengthChanges.Take(NextCrashOutcome(crashOutcomes)))
        {
            if (newLength < length)
                content.Truncate(newLength);
            length = newLength;
        }

        foreach ((long sector, List<SectorVersion> versions) in _unflushedSectors)
        {
            int keptVersionCount = NextCrashOutcome(crashOutcomes);
            if (keptVersionCount > 0)
                content.Write(sector * SectorBytes, versions[keptVersionCount - 1].Content);
        }

        // Apply the withheld write last, because the pending versions of its sectors lack its bytes. None of those versions was flushed.
        if (_withheldWrite is { } withheldWrite)
        {
            content.Write(withheldWrite.Offset, withheldWrite.Content);
            length = Math.Max(length, withheldWrite.Offset + withheldWrite.Content.Length);
        }
        content.Truncate(length);
        return new SimulatedInode(content, length, _unreadableRanges);
    }

    /// <summary>Draws a random outcome for each of <see cref="CrashOutcomeCounts"/>.</summary>
    public List<int> PickCrashOutcomes(CrashWriteLossMode lossMode, SplittableRandom random)
    {
        long cutoffSequence = lossMode switch
        {
            CrashWriteLossMode.LoseAll => 0,
            CrashWriteLossMode.KeepAll => long.MaxValue,
            _ => random.Next(_changeSequence + 1),
        };
        long lengthCutoffSequence = lossMode == CrashWriteLossMode.KeepRandomSectors ? random.Next(_changeSequence + 1) : cutoffSequence;
        List<int> crashOutcomes = [_unflushedLengthChanges.Count(change => change.Sequence <= lengthCutoffSequence)];
        foreach (List<SectorVersion> versions in _unflushedSectors.Values)
        {
            crashOutcomes.Add(lossMode == CrashWriteLossMode.KeepRandomSectors
                ? random.Next(versions.Count + 1)
                : versions.Count(v => v.Sequence < cutoffSequence || (v.Sequence == cutoffSequence && random.Chance(0.5))));
        }

        return crashOutcomes;
    }

    /// <summary>Makes reads of a range fail.</summary>
    public void MakeUnreadable(long offset, long length) => _unreadableRanges.Add((offset, length));

    public bool IsUnreadable(long offset, long length)
    {
        foreach ((long Offset, long Length) range in _unreadableRanges)
        {
            if (range.Offset < offset + length && offset < range.Offset + range.Length)
                return true;
        }
        return false;
    }

    /// <summary>Flips bits of a byte on the disk, in the cache and in all pending versions.</summary>
    public void FlipBits(long offset, byte mask)
    {
        FlipBitsIn(_cachedContent, offset, mask);
        FlipBitsIn(_durableContent, offset, mask);
        if (_unflushedSectors.TryGetValue(offset / SectorBytes, out List<SectorVersion>? versions))
        {
            foreach (SectorVersion version in versions)
                version.Content[offset % SectorBytes] ^= mask;
        }
    }

    private static int NextCrashOutcome(IEnumerator<int> crashOutcomes)
    {
        crashOutcomes.MoveNext();
        return crashOutcomes.Current;
    }

    private static void FlipBitsIn(SparseByteArray bytes, long offset, byte mask)
    {
        Span<byte> buffer = stackalloc byte[1];
        bytes.Read(offset, buffer);
        buffer[0] ^= mask;
        bytes.Write(offset, buffer);
    }

    private void RecordSectorVersions(long firstSector, long lastSector)
    {
        for (long sector = firstSector; sector <= lastSector; sector++)
        {
            if (!_sectorBufferPool.TryPop(out byte[]? content))
                content = new byte[SectorBytes];
            _cachedContent.Read(sector * SectorBytes, content);
            if (!_unflushedSectors.TryGetValue(sector, out List<SectorVersion>? versions))
                _unflushedSectors.Add(sector, versions = _sectorVersionListPool.TryPop(out List<SectorVersion>? spareList) ? spareList : []);
            versions.Add(new SectorVersion(_changeSequence, content));
        }
    }

    private void ApplyUnflushedLengthChanges(long lastSequence)
    {
        foreach ((long sequence, long length) in _unflushedLengthChanges)
        {
            if (sequence > lastSequence)
                break;
            if (length < _durableLength)
                _durableContent.Truncate(length);
            _durableLength = length;
        }
    }

    private void ClearUnflushedChanges()
    {
        foreach (List<SectorVersion> versions in _unflushedSectors.Values)
        {
            foreach (SectorVersion version in versions)
                _sectorBufferPool.Push(version.Content);
            versions.Clear();
            _sectorVersionListPool.Push(versions);
        }
        _unflushedSectors.Clear();
        _unflushedLengthChanges.Clear();
    }

    private readonly record struct SectorVersion(long Sequence, byte[] Content);
}

/// <summary>Which of the unflushed writes a crash keeps.</summary>
internal enum CrashWriteLossMode
{
    LoseAll,
    KeepAll,

    /// <summary>Keeps all writes up to some point, and tears the write at that point.</summary>
    KeepPrefix,

    /// <summary>Decides for each sector independently.</summary>
    KeepRandomSectors,
}
