using System.Text;
using RaftKv.Raft;
using RaftKv.Storage;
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
        SegmentBytes = 64 << 10,
        CheckpointBytes = seed % 2 == 0 ? 6_000 : 100_000,
        HistoryBytesMax = (long)(seed % 3) * 8_000,
        LogIdentity = 1,
    };

    // The acknowledged content at each revision, from revision 1.
    private readonly List<Content> _history = [Content.Empty.WithComparers(StringComparer.Ordinal)];

    // The result of a commit that is in flight, or whose outcome is unknown.
    private Content? _possibleContent;
    private bool _isKilled;

    /// <summary>Runs with disk errors, power failures and killed processes. Returns the first violation, or null.</summary>
    public static string? Run(ulong seed)
    {
        try
        {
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
            }
            Check(store.Engine.Check().Defects.Count == 0, "The store's file has defects.");
        }
    }

    /// <summary>Verifies the states that a power failure can leave, from the store's creation to its disposal. Returns their number.</summary>
    public long ExploreCrashStates(int steps, int statesMax)
    {
        CrashExplorer explorer = new(_disk, new SplittableRandom(seed).Fork("crashes"), statesMax);
        void Verify(SimulatedDisk state) => OpenAndVerify(state, adoptsOutcome: false).Dispose();
        explorer.Watch(Verify);
        RunWithoutFaults(lives: 2, steps / 2);
        explorer.Explore(Verify);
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
                    _possibleContent = null;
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
        LocalStore store = LocalStore.OpenIn(disk.Root, _options);
        bool hasPossibleContent = _possibleContent is not null && store.Revision == _history.Count + 1;
        Check(hasPossibleContent || store.Revision == _history.Count, $"Revision {_history.Count} was acknowledged, but {store.Revision} was found.");
        Content expected = hasPossibleContent ? _possibleContent! : _history[^1];
        Check(store.List("").Select(Pair).SequenceEqual(expected), $"The content of revision {store.Revision} differs after a restart.");
        if (adoptsOutcome)
        {
            if (hasPossibleContent)
                _history.Add(expected);
            _possibleContent = null;
            _snapshots.Clear();
        }
        return store;
    }

    private void Commit(LocalStore store)
    {
        LocalBatch batch = new();
        (Content content, bool hasChanges, bool areConditionsMet) = (_history[^1], false, true);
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
        _possibleContent = hasChanges && areConditionsMet ? content : null;
        Check(store.TryCommit(batch, out long revision) == areConditionsMet, "A condition had the wrong result.");
        if (_possibleContent is not null)
            _history.Add(content);
        _possibleContent = null;
        Check(revision == _history.Count, $"A commit returned revision {revision} instead of {_history.Count}.");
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
                return content.SetItem(key, (Encoding.Latin1.GetString(value), _history.Count + 1));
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
        if (_snapshots.Count > 3 && _snapshots.Remove(snapshot))
            snapshot.Dispose();
    }

    private string DrawKey(int lengthMin = 1) =>
        string.Concat(Enumerable.Range(0, _random.Range(lengthMin, 4)).Select(_ => Alphabet[_random.Next(Alphabet.Length)]));
}
