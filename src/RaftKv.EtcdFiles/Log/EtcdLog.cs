using System.Globalization;
using System.Text.RegularExpressions;
using RaftKv.EtcdFiles.Messages;

namespace RaftKv.EtcdFiles.Log;

/// <summary>The write-ahead log of an etcd member, read from start to end.</summary>
/// <remarks>A member that receives a snapshot continues in the same file. Only the entries after that snapshot are then valid.</remarks>
internal sealed class EtcdLog
{
    private readonly string _folder;
    private readonly List<EtcdLogEntry> _entries = [];
    private readonly List<(ulong Index, ulong Term)> _snapshots = [];
    private readonly List<(ulong First, ulong Term)> _firstIndexOfEachTerm = [];
    private ulong _initialTerm = 1;
    private bool _hasMetadata;
    private ulong _leaderSnapshotIndex;

    private EtcdLog(string folder) => _folder = folder;

    /// <summary>The member's ID.</summary>
    public ulong NodeId { get; private set; }

    /// <summary>The cluster ID.</summary>
    public ulong ClusterId { get; private set; }

    /// <summary>The last hard state that was recorded.</summary>
    public HardState State { get; private set; }

    /// <summary>
    /// The index of the first entry. If the log ends with a snapshot, it is the index after that snapshot. It is 0 for an empty log.
    /// </summary>
    public ulong FirstIndex { get; private set; }

    /// <summary>The index of the last entry, committed or not, or of the snapshot that the log ends with. It is 0 for an empty log.</summary>
    public ulong LastIndex { get; private set; }

    /// <summary>The term of the last entry.</summary>
    public ulong LastTerm { get; private set; }

    /// <summary>The entries that the caller chose to keep, in order.</summary>
    public IReadOnlyList<EtcdLogEntry> Entries => _entries;

    /// <summary>The positions of the snapshots that the log records.</summary>
    public IReadOnlyList<(ulong Index, ulong Term)> Snapshots => _snapshots;

    /// <summary>Whether the member has left the term in which it was bootstrapped, restored or exported.</summary>
    internal bool HasSeenElection => LastTerm > 1 || State.Term > _initialTerm;

    /// <summary>The newest committed snapshot, or zeros. A crash can leave a snapshot record without the commit that follows it.</summary>
    internal (ulong Index, ulong Term) NewestCommittedSnapshot => _snapshots.Where(
        snapshot => snapshot.Index <= Math.Max(State.Commit, _leaderSnapshotIndex))
        .DefaultIfEmpty().Max();

    /// <summary>Returns the term of an entry, or 0 if the log no longer has it.</summary>
    public ulong TermOf(ulong index)
    {
        if (index >= FirstIndex && index <= LastIndex && FirstIndex != 0)
            return _firstIndexOfEachTerm.FindLast(termStart => termStart.First <= index).Term;
        return _snapshots.Find(snapshot => snapshot.Index == index).Term;
    }

    /// <summary>Reads a log.</summary>
    /// <param name="folder">The folder of the log's files.</param>
    /// <param name="keeps">Decides whether to keep an entry in memory. The entry's data is valid only during the call.</param>
    /// <exception cref="EtcdFileException">Files are missing or damaged.</exception>
    public static EtcdLog Read(string folder, Func<EtcdLogEntry, bool> keeps)
    {
        ArgumentNullException.ThrowIfNull(keeps);
        EtcdLog log = new(folder);
        string[] files = ListSegments(folder);
        uint? checksum = null;
        for (int index = 0; index < files.Length; index++)
        {
            try
            {
                using EtcdWalSegmentReader segment = new(files[index], index == files.Length - 1, checksum);
                while (segment.MoveNext())
                    log.ReadRecord(segment, keeps);
                checksum = segment.RunningChecksum;
            }
            catch (Exception e) when (e is UnauthorizedAccessException or IOException and not EtcdFileException)
            {
                throw new EtcdFileException(files[index], $"cannot be read ({e.Message.TrimEnd('.')}); make it readable for this user.", e);
            }
        }
        if (!log._hasMetadata)
            throw EtcdFileException.Damaged(folder, 0, "the log has no member ID");
        if (log.NewestCommittedSnapshot is { Index: > 0 } newestSnapshot
            && (newestSnapshot.Index > log.LastIndex || log.TermOf(newestSnapshot.Index) != newestSnapshot.Term))
            log.ResumeAfterSnapshot(newestSnapshot);
        return log;
    }

    /// <summary>Whether a folder holds files of a log.</summary>
    internal static bool Exists(string folder) =>
        PathProbe.DirectoryExists(folder) && Directory.EnumerateFiles(folder, "????????????????-????????????????.wal").Any();

    // A snapshot from the leader invalidates the entries written before it. Entries written after it have at least the snapshot's term.
    private void ResumeAfterSnapshot((ulong Index, ulong Term) snapshot)
    {
        if (LastIndex <= snapshot.Index || TermOf(snapshot.Index + 1) < snapshot.Term)
        {
            (LastIndex, LastTerm) = snapshot;
            _firstIndexOfEachTerm.Clear();
        }
        _entries.RemoveAll(entry => entry.Index <= snapshot.Index || entry.Index > LastIndex);
        (FirstIndex, _leaderSnapshotIndex) = (snapshot.Index + 1, snapshot.Index);
    }

    // Returns the segment files in sequence order, and checks that none is missing.
    private static string[] ListSegments(string folder)
    {
        SortedList<ulong, string> files = [];
        foreach (string file in PathProbe.DirectoryExists(folder) ? Directory.GetFiles(folder, "*.wal") : [])
        {
            Match fileNameMatch = Regex.Match(Path.GetFileName(file), "^([0-9a-f]{16})-[0-9a-f]{16}\\.wal$");
            if (fileNameMatch.Success)
                files.Add(ulong.Parse(fileNameMatch.Groups[1].ValueSpan, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture), file);
        }
        if (files.Count == 0)
            throw new EtcdFileException(folder, "holds no etcd log; if the log is in a separate directory, specify it with --wal-dir.");
        for (int index = 1; index < files.Count; index++)
        {
            if (files.Keys[index] != files.Keys[index - 1] + 1)
            {
                throw new EtcdFileException(
                    files.Values[index], "does not continue the previous log file: a file in between is missing. Restore that file.");
            }
        }
        return [.. files.Values];
    }

    private void ReadRecord(EtcdWalSegmentReader segment, Func<EtcdLogEntry, bool> shouldKeep)
    {
        ProtoReader fieldReader = new(segment.RecordPayload.Span);
        switch (segment.RecordKind)
        {
            case EtcdWalRecordKind.Metadata:
                ReadMetadata(segment, fieldReader);
                break;
            case EtcdWalRecordKind.State:
                Span<ulong> hardStateFields = stackalloc ulong[4];
                ReadRecord(segment, fieldReader, hardStateFields);
                HardState state = new(hardStateFields[1], hardStateFields[2], hardStateFields[3]);
                // Only a restore or an export begins a log with both a vote and committed entries.
                if (State == default && state is { Vote: not 0, Commit: not 0 })
                    _initialTerm = state.Term;
                State = state;
                break;
            case EtcdWalRecordKind.Snapshot:
                Span<ulong> snapshotFields = stackalloc ulong[4];
                ReadRecord(segment, fieldReader, snapshotFields);
                _snapshots.Add((snapshotFields[1], snapshotFields[2]));
                break;
            case EtcdWalRecordKind.Entry:
                ReadEntry(segment, fieldReader, shouldKeep);
                break;
        }
    }

    private void ReadMetadata(EtcdWalSegmentReader segment, ProtoReader fieldReader)
    {
        Span<ulong> fieldValues = stackalloc ulong[4];
        ReadRecord(segment, fieldReader, fieldValues);
        if (_hasMetadata && (fieldValues[1], fieldValues[2]) != (NodeId, ClusterId))
            throw segment.CreateDamagedRecordError("belongs to a different member than the files before it");
        (NodeId, ClusterId, _hasMetadata) = (fieldValues[1], fieldValues[2], true);
    }

    // Stores each numeric field at its field number, and skips fields beyond the span.
    private static void ReadRecord(EtcdWalSegmentReader segment, ProtoReader fieldReader, Span<ulong> fieldValues)
    {
        while (fieldReader.MoveNext())
        {
            if (fieldReader.FieldNumber < fieldValues.Length)
                fieldValues[fieldReader.FieldNumber] = fieldReader.NumberValue;
        }
        if (fieldReader.IsMalformed)
            throw segment.CreateDamagedRecordError("cannot be read");
    }

    private void ReadEntry(EtcdWalSegmentReader segment, ProtoReader fieldReader, Func<EtcdLogEntry, bool> shouldKeep)
    {
        (ulong kind, ulong term, ulong index, ReadOnlyMemory<byte> data) = (0, 0, 0, default);
        while (fieldReader.MoveNext())
        {
            switch (fieldReader.FieldNumber)
            {
                case 1:
                    kind = fieldReader.NumberValue;
                    break;
                case 2:
                    term = fieldReader.NumberValue;
                    break;
                case 3:
                    index = fieldReader.NumberValue;
                    break;
                case 4:
                    segment.RecordPayload.Span.Overlaps(fieldReader.Bytes, out int offset);
                    data = fieldReader.Bytes.IsEmpty ? default : segment.RecordPayload.Slice(offset, fieldReader.Bytes.Length);
                    break;
            }
        }
        if (index > LastIndex + 1 && _snapshots.FindLast(snapshot => snapshot.Index == index - 1) is { Index: > 0 } leaderSnapshot)
            ResumeAfterSnapshot(leaderSnapshot);
        if (fieldReader.IsMalformed || kind > 1 || index == 0 || (LastIndex != 0 && index > LastIndex + 1))
        {
            throw segment.CreateDamagedRecordError(kind > 1
                ? $"is an entry of kind {kind}, which no etcd up to {EtcdVersions.NewestKnown} writes"
                : $"is not a valid entry after entry {LastIndex}");
        }
        // A later leader has overwritten the log from this index on.
        if (index <= LastIndex)
        {
            _entries.RemoveAll(entry => entry.Index >= index);
            _firstIndexOfEachTerm.RemoveAll(termStart => termStart.First >= index);
        }
        if (_firstIndexOfEachTerm.Count == 0 || _firstIndexOfEachTerm[^1].Term != term)
            _firstIndexOfEachTerm.Add((index, term));
        FirstIndex = FirstIndex == 0 || index < FirstIndex ? index : FirstIndex;
        (LastIndex, LastTerm) = (index, term);
        EtcdLogEntry parsedEntry = new(term, index, kind == 1, data);
        if (shouldKeep(parsedEntry))
            _entries.Add(parsedEntry with { Data = data.ToArray() });
    }
}
