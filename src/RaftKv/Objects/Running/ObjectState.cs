namespace RaftKv.Objects;

/// <summary>
/// The application's state on one replica, with what it takes to make it again: its bytes at some earlier point, and the commands since. For one
/// thread at a time.
/// </summary>
/// <param name="serializer">Writes and reads the state and its commands.</param>
/// <param name="diverged">Hears that the same commands have given another state.</param>
internal sealed class ObjectState<TState>(IObjectSerializer<TState> serializer, Action diverged)
    where TState : class, new()
{
    // With fewer commands since the bytes were taken, the next rollback is cheap without new ones.
    private const int RebaseCommandsMin = 256;

    // With more, applying all of them twice would cost a busy object too much.
    private const int ReplayCheckCommandsMax = 4096;

    private readonly List<ReadOnlyMemory<byte>> _since = [];
    private byte[]? _base;

    /// <summary>The state, once it was loaded.</summary>
    public TState Value { get; private set; } = null!;

    /// <summary>Begins anew.</summary>
    /// <param name="bytes">The state; null for a new one.</param>
    /// <exception cref="InvalidDataException">This build cannot read it.</exception>
    public void Load(byte[]? bytes)
    {
        _base = bytes;
        _since.Clear();
        Value = ReadBase();
    }

    /// <summary>Applies a command. One that throws changes nothing.</summary>
    /// <param name="bytes">The command.</param>
    /// <param name="call">Its call, which has read it already and takes the result; null if nobody waits here.</param>
    /// <exception cref="InvalidDataException">This build cannot read it.</exception>
    public void Apply(ReadOnlyMemory<byte> bytes, ObjectCall<TState>? call)
    {
        ICommand<TState>? command = call is null ? ReadCommand(bytes) : null;
        try
        {
            command?.Apply(Value);
            call?.Run(Value);
            _since.Add(bytes);
        }
        catch (Exception thrown) when (IsSameEverywhere(thrown))
        {
            call?.Failure = thrown;
            RollBack();
        }
    }

    /// <summary>
    /// Serializes the state, and goes on with a copy that was read from those bytes. So all replicas have the very state that one has which starts
    /// from here, down to the order within dictionaries.
    /// </summary>
    /// <param name="replays">Whether the commands since the last time are applied to another copy too, which must come out the same.</param>
    /// <param name="failure">Why the state cannot be written and read again; it is unchanged then.</param>
    /// <returns>The bytes; null on failure.</returns>
    public byte[]? TryRebase(bool replays, out Exception? failure)
    {
        try
        {
            byte[] bytes = serializer.WriteState(Value);
            if (replays && _since.Count <= ReplayCheckCommandsMax && serializer.WriteState(Replay()) is var replayed
                && !serializer.AreEqual(bytes, replayed))
            {
                // If a query has changed the state, this one is right.
                bytes = replayed;
                diverged();
            }
            TState copy = serializer.ReadState(bytes);
            if ((serializer as JsonObjectSerializer<TState>)?.FindLoss(Value, copy) is { } loss)
                throw new InvalidDataException(loss);
            if (!serializer.AreEqual(bytes, serializer.WriteState(copy)))
                throw new InvalidDataException("It is another one after it was written and read, as a Stack is, which JSON turns round.");
            _since.Clear();
            (Value, _base, failure) = (copy, bytes, null);
            return bytes;
        }
        catch (Exception thrown) when (IsSameEverywhere(thrown))
        {
            failure = thrown;
            return null;
        }
    }

    /// <summary>Whether another replica's state differs from one of this replica. One that this build cannot read does not.</summary>
    public bool Differs(byte[] own, byte[] other)
    {
        try
        {
            // Written again by this build, which may have more members.
            return !serializer.AreEqual(own, serializer.WriteState(serializer.ReadState(other)));
        }
        catch (Exception thrown) when (IsSameEverywhere(thrown))
        {
            return false;
        }
    }

    // Lack of memory is this process's own: to go on without the command would split the replicas.
    private static bool IsSameEverywhere(Exception thrown) => thrown is not OutOfMemoryException;

    private void RollBack()
    {
        Value = Replay();
        // The next checkpoint reports a failure.
        if (_since.Count >= RebaseCommandsMin)
            TryRebase(replays: false, out _);
    }

    private TState Replay()
    {
        TState state = ReadBase();
        for (int i = 0; i < _since.Count; i++)
        {
            ICommand<TState> command = ReadCommand(_since[i]);
            try
            {
                command.Apply(state);
            }
            catch (Exception thrown) when (IsSameEverywhere(thrown))
            {
                // It did not throw the first time. Beginning again without it would let such commands take time by their square.
                diverged();
            }
        }
        return state;
    }

    private TState ReadBase()
    {
        try
        {
            return _base is null ? new TState() : serializer.ReadState(_base);
        }
        catch (Exception thrown) when (IsSameEverywhere(thrown))
        {
            throw new InvalidDataException($"This build cannot read its state. Start one that can. {thrown.Message}", thrown);
        }
    }

    private ICommand<TState> ReadCommand(ReadOnlyMemory<byte> bytes)
    {
        try
        {
            return serializer.ReadCommand(bytes.Span);
        }
        catch (Exception thrown) when (IsSameEverywhere(thrown))
        {
            throw new InvalidDataException($"This build cannot read one of its commands. Start one that can. {thrown.Message}", thrown);
        }
    }
}
