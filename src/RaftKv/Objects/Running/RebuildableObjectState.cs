namespace RaftKv.Objects;

/// <summary>
/// Holds the application's state on one replica, and what is needed to rebuild it: an earlier serialized state and the commands since. Not
/// thread-safe.
/// </summary>
/// <remarks>The state must depend on the log alone, so each call of application code starts in an empty execution context.</remarks>
/// <param name="codec">Writes and reads the state and its commands.</param>
/// <param name="onDiverged">Called when replaying the same commands produces a different state.</param>
internal sealed class RebuildableObjectState<TState>(ObjectCodec<TState> codec, Action onDiverged)
    where TState : class, new()
{
    // The determinism check applies every command twice. It is skipped above this count, because it would slow down a busy object.
    private const int DeterminismCheckCommandsMax = 4096;

    // Above this size, a state is released before its copy is deserialized, so that it is not in memory twice. After a failed snapshot, it is kept.
    private const int SmallStateBytesMax = 8 * 1024 * 1024;

    // The commands and migrations applied since _baseStateBytes. A nonzero version marks a migration.
    private readonly List<(ReadOnlyMemory<byte> Command, int Version)> _changesSinceBaseState = [];
    private SerializedState? _baseStateBytes;
    private bool _isBaseFromThisBuild;
    private bool _hasFailedRoundTrip;
    private TState? _value;

    /// <summary>The state. After a command has thrown, the next access rebuilds it.</summary>
    public TState Value => _value ??= ReplayFromBaseState().State;

    public int Version => (Value as IVersionedState)?.Version ?? 0;

    /// <summary>The paths of stored values that only a later build knows.</summary>
    public SortedSet<string> UnknownPropertyPaths { get; } = new(StringComparer.Ordinal);

    /// <summary>The total size of the commands that a pending rebuild replays, or 0 if no rebuild is pending.</summary>
    public long PendingReplayBytes => _value is null ? _changesSinceBaseState.Sum(static change => (long)change.Command.Length) : 0;

    /// <summary>Frees the memory of a state that is about to be loaded again.</summary>
    public void Release()
    {
        (_value, _baseStateBytes) = (null, null);
        _changesSinceBaseState.Clear();
    }

    /// <param name="bytes">The serialized state, or null for a new state.</param>
    /// <exception cref="InvalidDataException">This build cannot read the state.</exception>
    public void Load(SerializedState? bytes)
    {
        Release();
        UnknownPropertyPaths.Clear();
        (_baseStateBytes, _isBaseFromThisBuild) = (bytes, false);
        _value = DeserializeBaseState();
    }

    /// <summary>Applies a command, or runs the migrations up to a version. If the step throws, its changes are discarded.</summary>
    /// <param name="change">The serialized command, or the target version of a migration.</param>
    /// <param name="command">A copy of the command that has never been applied; null for a migration.</param>
    /// <param name="call">The command's call, which receives the result. Null if no caller waits on this replica.</param>
    /// <param name="isDryRun">Whether the effect is discarded.</param>
    /// <returns>The exception that the step threw, or null if it succeeded.</returns>
    public Exception? Apply(
        (ReadOnlyMemory<byte> Command, int Version) change, ICommand<TState>? command, PendingObjectCall<TState>? call, bool isDryRun)
    {
        TState state = Value;
        try
        {
            using AmbientContext.Scope ambient = AmbientContext.EnterEmpty();
            (command as IValidatedCommand<TState>)?.Validate(state);
            AmbientContext.Clear();
            _value = null;
            if (command is null)
                RunMigrations(state, change.Version);
            else if (call is null)
                command.Apply(state);
            else
                call.Run(state, command);
        }
        catch (Exception exception)
        {
            return exception;
        }
        if (!isDryRun)
        {
            _changesSinceBaseState.Add(change);
            _value = state;
        }
        return null;
    }

    /// <summary>
    /// Serializes the state, and replaces it with a copy that is deserialized from those bytes. Every replica then has exactly the state that loading
    /// the snapshot would give, including the order within dictionaries.
    /// </summary>
    /// <param name="checksDeterminism">Whether to check determinism by replaying the commands since the last rebase on a second copy.</param>
    /// <param name="failure">Why the state could not be round-tripped. The state is unchanged in that case.</param>
    /// <returns>The bytes, and a function that compares another state with this one; null on failure.</returns>
    public (SerializedState Bytes, Func<TState, StateDifference?> Compare)? TrySerializeAndReload(bool checksDeterminism, out Exception? failure)
    {
        _ = Value;
        try
        {
            (SerializedState bytes, Func<TState, StateDifference?> findDifference) = SerializeWithComparer();
            bool isStateSmall = bytes.Length <= SmallStateBytesMax;
            if (checksDeterminism && isStateSmall && _changesSinceBaseState.Count <= DeterminismCheckCommandsMax
                && ReplayFromBaseState() is (var replayedState, IsComplete: true)
                && findDifference(replayedState) is not null && !Serialize(replayedState).Hash.Span.SequenceEqual(bytes.Hash.Span))
            {
                // Continue with the replayed state. It is the correct one if a query mutated the live state.
                _value = replayedState;
                (bytes, findDifference) = SerializeWithComparer();
                onDiverged();
            }
            if (!isStateSmall && !_hasFailedRoundTrip)
                _value = null;
            TState copy;
            using (AmbientContext.EnterEmpty())
                copy = codec.DeserializeState(bytes, droppedPaths: null);
            if (findDifference(copy) is { } roundTripDifference)
                throw new InvalidDataException(roundTripDifference.Advice);
            _changesSinceBaseState.Clear();
            (_value, _baseStateBytes, _isBaseFromThisBuild, _hasFailedRoundTrip, failure) = (copy, bytes, true, false, null);
            return (bytes, findDifference);
        }
        catch (Exception exception)
        {
            (_hasFailedRoundTrip, failure) = (true, exception);
            return null;
        }
    }

    public SerializedState Serialize(TState state)
    {
        using AmbientContext.Scope ambient = AmbientContext.EnterEmpty();
        return codec.SerializeState(state);
    }

    private static void RunMigrations(TState state, int targetVersion)
    {
        IVersionedState versionedState = (IVersionedState)state;
        for (int nextVersion = versionedState.Version + 1; nextVersion <= targetVersion; nextVersion++)
        {
            using AmbientContext.Scope ambient = AmbientContext.EnterEmpty();
            versionedState.MigrateTo(nextVersion);
            versionedState.Version = nextVersion;
        }
    }

    // A separate method, so that no local variable keeps a released state alive.
    private (SerializedState Bytes, Func<TState, StateDifference?> Compare) SerializeWithComparer()
    {
        SerializedState bytes = Serialize(Value);
        Func<TState, StateDifference?> compare;
        using (AmbientContext.EnterEmpty())
            compare = codec.CreateComparer(Value, bytes);
        return (bytes, Compare);

        StateDifference? Compare(TState other)
        {
            using AmbientContext.Scope ambient = AmbientContext.EnterEmpty();
            return compare(other);
        }
    }

    private (TState State, bool IsComplete) ReplayFromBaseState()
    {
        (TState state, bool isComplete) = (DeserializeBaseState(), true);
        foreach ((ReadOnlyMemory<byte> bytes, int targetVersion) in _changesSinceBaseState)
        {
            ICommand<TState>? command = targetVersion == 0 ? DeserializeCommand(bytes) : null;
            try
            {
                using AmbientContext.Scope ambient = AmbientContext.EnterEmpty();
                if (command is null)
                    RunMigrations(state, targetVersion);
                command?.Apply(state);
            }
            catch (Exception exception) when (exception is not OutOfMemoryException)
            {
                // The command did not throw the first time, so it is not deterministic. Continue, because restarting without each such command would
                // take quadratic time.
                onDiverged();
                isComplete = false;
            }
        }
        return (state, isComplete);
    }

    private TState DeserializeBaseState()
    {
        try
        {
            using AmbientContext.Scope ambient = AmbientContext.EnterEmpty();
            return _baseStateBytes is null
                ? new TState()
                : codec.DeserializeState(_baseStateBytes, _isBaseFromThisBuild ? null : UnknownPropertyPaths);
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            throw new InvalidDataException($"This build cannot read the object's state. {exception.Message}", exception);
        }
    }

    /// <exception cref="InvalidDataException">This build cannot read the command.</exception>
    public ICommand<TState> DeserializeCommand(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            using AmbientContext.Scope ambient = AmbientContext.EnterEmpty();
            return codec.DeserializeCommand(bytes, isFromThisBuild: false);
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            throw new InvalidDataException($"This build cannot read one of the object's commands. {exception.Message}", exception);
        }
    }
}
