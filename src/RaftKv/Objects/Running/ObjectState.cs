namespace RaftKv.Objects;

/// <summary>
/// The application's state on one replica, with what it takes to rebuild it: its bytes at an earlier point, and the commands since. For one thread
/// at a time.
/// </summary>
/// <param name="codec">Writes and reads the state and its commands.</param>
/// <param name="diverged">Is notified when the same commands have produced another state.</param>
internal sealed class ObjectState<TState>(ObjectCodec<TState> codec, Action diverged)
    where TState : class, new()
{
    // With more, applying all of them twice would cost a busy object too much.
    private const int ReplayCheckCommandsMax = 4096;

    // A larger state is never in memory twice, unless its last snapshot failed.
    private const int SmallBytesMax = 8 * 1024 * 1024;

    // A step with a version is a migration.
    private readonly List<(ReadOnlyMemory<byte> Command, int Version)> _since = [];
    private StateBytes? _base;
    private bool _isBaseOwn;
    private bool _hasFailedRebase;
    private TState? _value;

    /// <summary>The state. After a command has thrown it is rebuilt here.</summary>
    public TState Value => _value ??= Replay().State;

    public int Version => (Value as IVersionedState)?.Version ?? 0;

    /// <summary>The paths of stored values that only a later build knows.</summary>
    public SortedSet<string> Dropped { get; } = new(StringComparer.Ordinal);

    /// <summary>The size of the commands that a rebuild applies; 0 while the state needs none.</summary>
    public long RebuildBytes => _value is null ? _since.Sum(static step => (long)step.Command.Length) : 0;

    /// <summary>Frees the memory of a state that is about to be loaded again.</summary>
    public void Release()
    {
        (_value, _base) = (null, null);
        _since.Clear();
    }

    /// <param name="bytes">The state; null for a new one.</param>
    /// <exception cref="InvalidDataException">This build cannot read it.</exception>
    public void Load(StateBytes? bytes)
    {
        Release();
        Dropped.Clear();
        (_base, _isBaseOwn) = (bytes, false);
        _value = ReadBase();
    }

    /// <summary>Applies a command, or the migrations up to a version that the state lacks. If that throws, nothing changes.</summary>
    /// <param name="step">The command's bytes, or the version.</param>
    /// <param name="command">A copy of the command that has never been applied; null for a migration.</param>
    /// <param name="call">The command's call, which takes the result; null if nobody waits here.</param>
    /// <param name="isRehearsal">Whether the effect is discarded.</param>
    /// <returns>What it threw; null if it succeeded.</returns>
    public Exception? Apply((ReadOnlyMemory<byte> Command, int Version) step, ICommand<TState>? command, ObjectCall<TState>? call, bool isRehearsal)
    {
        TState state = Value;
        try
        {
            (command as IValidatedCommand<TState>)?.Validate(state);
            _value = null;
            if (command is null)
                RunMigrations(state, step.Version);
            else if (call is null)
                command.Apply(state);
            else
                call.Run(state, command);
        }
        catch (Exception thrown)
        {
            return thrown;
        }
        if (!isRehearsal)
        {
            _since.Add(step);
            _value = state;
        }
        return null;
    }

    /// <summary>
    /// Serializes the state, and continues with a copy that was read from those bytes. All replicas then have exactly the state of one that starts
    /// from here, down to the order within dictionaries.
    /// </summary>
    /// <param name="replays">Whether the commands since the last time are applied to another copy too, which must come out the same.</param>
    /// <param name="failure">Why the state cannot be written and read again; it is unchanged then.</param>
    /// <returns>The bytes, and a function that compares another state with this one; null on failure.</returns>
    public (StateBytes Bytes, Func<TState, StateDifference?> Compare)? TryRebase(bool replays, out Exception? failure)
    {
        _ = Value;
        try
        {
            (StateBytes bytes, Func<TState, StateDifference?> compare) = Capture();
            bool isSmall = bytes.Length <= SmallBytesMax;
            if (replays && isSmall && _since.Count <= ReplayCheckCommandsMax && Replay() is (var replayed, IsComplete: true)
                && compare(replayed) is not null && !codec.WriteState(replayed).Hash.Span.SequenceEqual(bytes.Hash.Span))
            {
                // If a query has changed the state, the replayed one is right.
                _value = replayed;
                (bytes, compare) = Capture();
                diverged();
            }
            if (!isSmall && !_hasFailedRebase)
                _value = null;
            TState copy = codec.ReadState(bytes, dropped: null);
            if (compare(copy) is { } loss)
                throw new InvalidDataException(loss.Advice);
            _since.Clear();
            (_value, _base, _isBaseOwn, _hasFailedRebase, failure) = (copy, bytes, true, false, null);
            return (bytes, compare);
        }
        catch (Exception thrown)
        {
            (_hasFailedRebase, failure) = (true, thrown);
            return null;
        }
    }

    private static void RunMigrations(TState state, int version)
    {
        IVersionedState versioned = (IVersionedState)state;
        for (int next = versioned.Version + 1; next <= version; next++)
        {
            versioned.MigrateTo(next);
            versioned.Version = next;
        }
    }

    // In a method of its own, so that no local variable keeps a released state alive.
    private (StateBytes Bytes, Func<TState, StateDifference?> Compare) Capture()
    {
        StateBytes bytes = codec.WriteState(Value);
        return (bytes, codec.Remember(Value, bytes));
    }

    private (TState State, bool IsComplete) Replay()
    {
        (TState state, bool isComplete) = (ReadBase(), true);
        foreach ((ReadOnlyMemory<byte> bytes, int version) in _since)
        {
            ICommand<TState>? command = version == 0 ? ReadCommand(bytes) : null;
            try
            {
                if (command is null)
                    RunMigrations(state, version);
                command?.Apply(state);
            }
            catch (Exception thrown) when (thrown is not OutOfMemoryException)
            {
                // It did not throw the first time. Starting again without it would take quadratic time with many such commands.
                diverged();
                isComplete = false;
            }
        }
        return (state, isComplete);
    }

    private TState ReadBase()
    {
        try
        {
            return _base is null ? new TState() : codec.ReadState(_base, _isBaseOwn ? null : Dropped);
        }
        catch (Exception thrown) when (thrown is not OutOfMemoryException)
        {
            throw new InvalidDataException($"This build cannot read its state. {thrown.Message}", thrown);
        }
    }

    /// <exception cref="InvalidDataException">This build cannot read it.</exception>
    public ICommand<TState> ReadCommand(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            return codec.ReadCommand(bytes, isOwn: false);
        }
        catch (Exception thrown) when (thrown is not OutOfMemoryException)
        {
            throw new InvalidDataException($"This build cannot read one of its commands. {thrown.Message}", thrown);
        }
    }
}
