using System.Text;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Local;
using RaftKv.Testing.Disk;
using RaftKv.Testing.World;
using Content = System.Collections.Immutable.ImmutableSortedDictionary<string, (string Value, long ModRevision)>;

namespace RaftKv.Testing.Stores;

/// <summary>
/// Runs random commits and reads against a <see cref="LocalStore"/> on a simulated disk, on one thread, and compares every result with a model.
/// </summary>
/// <remarks>The model holds bytes as Latin-1 strings, whose ordinal order is the order of the bytes.</remarks>
internal sealed class LocalStoreStory(ulong seed)
{
    private const string Alphabet = "\0ab\u00ff";
    private const string KilledMessage = "The process was killed.";

    private static readonly DiskFault[] Faults = [DiskFault.Crash, DiskFault.Fail, DiskFault.FailAfter, DiskFault.Full, DiskFault.None];

    private readonly SplittableRandom _random = new SplittableRandom(seed).Fork("workload");
    private readonly SimulatedDisk _disk = new(new SplittableRandom(seed).Fork("disk"));
    private readonly List<LocalSnapshot> _snapshots = [];
    private readonly LocalStoreOptions _options = new()
    {
        RunsInline = true,
        CacheBytes = 1 << 20,
        PageSizeBytes = 1024,
        SmallSegmentBytes = 64 << 10,
        SegmentBytes = 128 << 10,
        CheckpointBytes = seed % 2 == 0 ? 6_000 : 100_000,
        HistoryBytesMax = (long)(seed % 3) * 8_000,
        LogIdentity = 1,
    };

    // The acknowledged content at each revision, from revision 1.
    private readonly List<Content> _history = [Content.Empty.WithComparers(StringComparer.Ordinal)];

    // The results of the commits that are in flight, or whose outcome is unknown. They share one write.
    private readonly List<Content> _possibleContents = [];
    private readonly List<Task<(bool Succeeded, long Revision)>> _asyncCommits = [];
    private (string Folder, bool IsAcknowledged)? _backup;
    private bool _isKilled;

    /// <summary>Runs with disk errors, power failures and killed processes, or explores crash states. Returns the first violation, or null.</summary>
    public static string? Run(ulong seed, bool exploresCrashStates = false)
    {
        try
        {
            if (exploresCrashStates)
                new LocalStoreStory(seed).ExploreCrashStates(steps: 12, statesMax: 4);
            else
                new LocalStoreStory(seed).RunWithFaults(lives: 12, stepsPerLife: 16);
            return null;
        }
        catch (Exception error) when (error is SimulationException or StorageException)
        {
            return error.Message;
        }
    }

    /// <summary>Runs without faults, and reopens the store now and then.</summary>
    public void RunWithoutFaults(int lives, int stepsPerLife)
    {
        for (int life = 0; life < lives; life++)
        {
            using LocalStore store = OpenAndVerify(_disk, adoptsOutcome: true);
            for (int step = 0; step < stepsPerLife; step++)
            {
                Commit(store);
                Read(store);
                if (step == 2)
                    Backup(store, $"backup{life}");
            }
            Check(store.Check().IsClean, "The store's files have defects.");
        }
    }

    /// <summary>Verifies the states that a power failure can leave, from the store's creation to its disposal. Returns their number.</summary>
    public long ExploreCrashStates(int steps, int statesMax)
    {
        CrashExplorer explorer = new(_disk, new SplittableRandom(seed).Fork("crashes"), statesMax);
        Exception? violation = null;
        // This runs inside the store's disk operations, where the store would treat an exception as a disk error, and might absorb it.
        void Verify(SimulatedDisk state)
        {
            try
            {
                OpenAndVerify(state, adoptsOutcome: false).Dispose();
            }
            catch (Exception error)
            {
                violation ??= error;
            }
        }
        explorer.Watch(Verify);
        RunWithoutFaults(lives: 2, steps / 2);
        explorer.Explore(Verify);
        Check(violation is null, $"After a power failure: {violation}");
        return explorer.States;
    }

    private static void Check(bool isMet, string violation)
    {
        if (!isMet)
            throw new SimulationException(violation);
    }

    private static byte[] Bytes(string text) => Encoding.Latin1.GetBytes(text);

    private static KeyValuePair<string, (string, long)> Pair(LocalEntry entry) =>
        new(Encoding.Latin1.GetString(entry.Key.Span), (Encoding.Latin1.GetString(entry.Value.Span), entry.ModRevision));

    // Returns null if the store does not exist, needs recovery or is an unfinished copy.
    private static LocalStore? TryOpen(IStorageDirectory directory, LocalStoreOptions options)
    {
        try
        {
            return LocalStore.OpenIn(directory, options);
        }
        catch (StorageIoException)
        {
            return null;
        }
    }

    private void RunWithFaults(int lives, int stepsPerLife)
    {
        for (int life = 0; life < lives; life++)
        {
            LocalStore store = OpenAndVerify(_disk, adoptsOutcome: true);
            ArmFault();
            try
            {
                for (int step = _random.Next(stepsPerLife); step >= 0; step--)
                    Commit(store);
                if (_random.Chance(0.3))
                    store.Dispose();
            }
            catch (Exception error) when (error is StorageException || _isKilled)
            {
                // Only a commit that was reported as unknown may still take effect.
                if (!_isKilled && !error.Message.StartsWith("The outcome of the commit is unknown", StringComparison.Ordinal))
                    _possibleContents.Clear();
            }
            _disk.Faults = null;
            if (_disk.IsOff || (!_isKilled && _random.Chance(0.7)))
                _disk.Crash();
            else
                _disk.Kill();
            // The old handles no longer reach the disk, so this only frees memory.
            store.Dispose();
            _isKilled = false;
        }
        SimulatedDisk salvaged = new(new SplittableRandom(seed));
        LocalSalvageReport report = LocalSalvage.Copy(_disk.Root, () => salvaged.Root, _options, progress: null);
        Check(report is { Losses: [], LogGaps: [] }, "A salvage reported losses in a store without damage.");
        OpenAndVerify(salvaged, adoptsOutcome: false).Dispose();
        OpenAndVerify(_disk, adoptsOutcome: true).Dispose();
    }

    // Most operations are appends to the log, so some lives count only the flushes of checkpoints.
    private void ArmFault()
    {
        DiskFault fault = Faults[_random.Next(Faults.Length)];
        bool hitsCheckpoint = _random.Chance(0.4);
        int countdown = _random.Next(hitsCheckpoint ? 4 : 40);
        _disk.Faults = operation =>
        {
            bool counts = !hitsCheckpoint || (operation.Kind == DiskOperationKind.Flush && operation.Path.EndsWith(".db", StringComparison.Ordinal));
            bool isHit = counts && countdown-- == 0;
            _isKilled |= isHit && fault == DiskFault.None;
            return _isKilled ? throw new StorageFailedException(KilledMessage) : isHit ? fault : DiskFault.None;
        };
    }

    private LocalStore OpenAndVerify(SimulatedDisk disk, bool adoptsOutcome)
    {
        using (LocalStore? reader = TryOpen(disk.Root, new() { ReadOnly = true, CacheBytes = 1 << 20 }))
        {
            if (reader is not null)
                VerifyContent(reader);
        }
        LocalStore store = LocalStore.OpenIn(disk.Root, _options);
        VerifyContent(store);
        if (_backup is var (folder, isAcknowledged))
            VerifyBackup(disk, store, folder, isAcknowledged);
        if (adoptsOutcome)
        {
            if (store.Revision > _history.Count)
                _history.AddRange(_possibleContents);
            _possibleContents.Clear();
            _asyncCommits.Clear();
            _snapshots.Clear();
        }
        return store;
    }

    private void VerifyContent(LocalStore store)
    {
        bool isAcknowledged = _asyncCommits.Count > 0 && _asyncCommits.TrueForAll(commit => commit.IsCompletedSuccessfully);
        bool hasPossibleContent = _possibleContents.Count > 0 && (store.Revision > _history.Count || isAcknowledged);
        long revision = _history.Count + (hasPossibleContent ? _possibleContents.Count : 0);
        Check(store.Revision == revision, $"Revision {revision} was expected, but {store.Revision} was found.");
        Content expected = hasPossibleContent ? _possibleContents[^1] : _history[^1];
        Check(store.List("").Select(Pair).SequenceEqual(expected), $"The content of revision {store.Revision} differs after a restart.");
    }

    private void Backup(LocalStore store, string folder)
    {
        _backup = (folder, false);
        Check(store.BackupTo(_disk.Root.OpenDirectory(folder), default) == _history.Count, "A backup lacks acknowledged commits.");
        _backup = (folder, true);
        new CrashExplorer(_disk, new SplittableRandom(seed), statesMax: 2).Explore(state => OpenAndVerify(state, adoptsOutcome: false).Dispose());
        _backup = null;
    }

    // A backup is complete, or else it is refused and can be repeated.
    private void VerifyBackup(SimulatedDisk disk, LocalStore store, string folder, bool isAcknowledged)
    {
        IStorageDirectory Target() => disk.Root.OpenDirectory(folder);
        LocalStore? found = Target().List().Count == 0 ? null : TryOpen(Target(), _options);
        Check(found is not null || !isAcknowledged, "A finished backup does not open.");
        if (found is null)
            store.BackupTo(Target(), default);
        using LocalStore copy = found ?? LocalStore.OpenIn(Target(), _options);
        VerifyContent(copy);
    }

    private void Commit(LocalStore store)
    {
        List<(bool Succeeded, long Revision)> expected = [], results = [];
        if (_random.Chance(0.25))
        {
            for (int count = _random.Range(1, 4); count > 0; count--)
                _asyncCommits.Add(store.TryCommitAsync(DrawBatch(expected)));
            store.Queue.TryWriteWaiting();
            results.AddRange(_asyncCommits.Select(commit => commit.GetAwaiter().GetResult()));
        }
        else
        {
            results.Add((store.TryCommit(DrawBatch(expected), out long revision), revision));
        }
        _history.AddRange(_possibleContents);
        _possibleContents.Clear();
        _asyncCommits.Clear();
        Check(results.SequenceEqual(expected), $"Commits returned {string.Join(' ', results)} instead of {string.Join(' ', expected)}.");
        if (_random.Chance(0.04))
            store.ShrinkLog();
    }

    private LocalBatch DrawBatch(List<(bool Succeeded, long Revision)> expectedResults)
    {
        LocalBatch batch = new();
        (Content content, bool hasChanges, bool areConditionsMet) = (_possibleContents.LastOrDefault(_history[^1]), false, true);
        if (_random.Chance(0.2))
        {
            string key = DrawKey();
            areConditionsMet = _random.Chance(0.6);
            batch.Require(Bytes(key), content.GetValueOrDefault(key).ModRevision + (areConditionsMet ? 0 : 1));
        }
        for (int count = _random.Next(5); count > 0; count--)
        {
            Content next = AddChange(batch, content);
            hasChanges |= next != content;
            content = next;
        }
        if (hasChanges && areConditionsMet)
            _possibleContents.Add(content);
        expectedResults.Add((areConditionsMet, _history.Count + _possibleContents.Count));
        return batch;
    }

    private Content AddChange(LocalBatch batch, Content content)
    {
        string key = DrawKey();
        switch (_random.Next(10))
        {
            case 0:
                batch.DeletePrefix(Bytes(key));
                return content.RemoveRange(content.Keys.Where(other => other.StartsWith(key, StringComparison.Ordinal)));
            case 1 or 2:
                batch.Delete(Bytes(key));
                return content.Remove(key);
            default:
                byte[] value = new byte[_random.Next(_random.Chance(0.2) ? 20_000 : 100)];
                _random.NextBytes(value);
                batch.Put(Bytes(key), value);
                return content.SetItem(key, (Encoding.Latin1.GetString(value), _history.Count + _possibleContents.Count + 1));
        }
    }

    // Snapshots stay open across commits, compactions and checkpoints. Those that remain are left to the store's disposal.
    private void Read(LocalStore store)
    {
        _snapshots.Add(store.OpenSnapshot(store.OldestRevision + _random.Next(store.Revision - store.OldestRevision + 1)));
        LocalSnapshot snapshot = _snapshots[_random.Next(_snapshots.Count)];
        Content content = _history[(int)snapshot.Revision - 1];
        (string key, string from, string to, bool isDescending) = (DrawKey(), DrawKey(lengthMin: 0), DrawKey(lengthMin: 0), _random.Chance(0.5));
        void Compare(IEnumerable<LocalEntry?> found, Content model, Func<string, bool> selects, string what) => Check(
            found.OfType<LocalEntry>().Select(Pair).SequenceEqual((isDescending ? model.Reverse() : model).Where(pair => selects(pair.Key))),
            $"{what} differs from the model, with a snapshot of revision {snapshot.Revision} of {store.Revision}.");
        bool IsInRange(string other) => string.CompareOrdinal(other, from) >= 0 && (to.Length == 0 || string.CompareOrdinal(other, to) < 0);
        Compare([store.Get(Bytes(key))], _history[^1], key.Equals, "A key");
        Compare([snapshot.Get(Bytes(key))], content, key.Equals, "A snapshot's key");
        Compare(store.Range(Bytes(from), Bytes(to), isDescending), _history[^1], IsInRange, "A range");
        Compare(snapshot.Range(Bytes(from), Bytes(to), isDescending), content, IsInRange, "A snapshot's range");
        Compare(snapshot.List(Bytes(from), isDescending), content, other => other.StartsWith(from, StringComparison.Ordinal), "A snapshot's list");
        Check(snapshot.Count(Bytes(from), Bytes(to)) == content.Keys.Count(IsInRange), "A snapshot's count differs from the model.");
        Check(store.Count(Bytes(from)) == store.List(Bytes(from)).LongCount(), "A count differs from the list.");
        if (_snapshots.Count > 3 && _snapshots.Remove(snapshot))
            snapshot.Dispose();
    }

    private string DrawKey(int lengthMin = 1) =>
        string.Concat(Enumerable.Range(0, _random.Range(lengthMin, 4)).Select(_ => Alphabet[_random.Next(Alphabet.Length)]));
}
