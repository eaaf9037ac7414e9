namespace RaftKv.Objects;

/// <summary>A custom serializer for the state and the commands of a <see cref="ReplicatedObject{TState}"/>, to use instead of JSON.</summary>
/// <typeparam name="TState">The state.</typeparam>
/// <remarks>
/// It is called from several threads at a time. Reading must throw when the bytes contain something that this build does not know, because a replica
/// that ignored it would differ from the others.
/// </remarks>
public interface IObjectSerializer<TState>
{
    /// <summary>Writes the whole state.</summary>
    byte[] WriteState(TState state);

    /// <summary>Reads what <see cref="WriteState"/> wrote, in this build or an earlier one.</summary>
    TState ReadState(ReadOnlySpan<byte> bytes);

    /// <summary>Writes a command including its type.</summary>
    byte[] WriteCommand(ICommand<TState> command);

    /// <summary>Reads what <see cref="WriteCommand"/> wrote, in this build or an earlier one.</summary>
    ICommand<TState> ReadCommand(ReadOnlySpan<byte> bytes);

    /// <summary>Whether two serialized states are equivalent. By default, their bytes must be equal.</summary>
    bool AreEqual(ReadOnlyMemory<byte> left, ReadOnlyMemory<byte> right) => left.Span.SequenceEqual(right.Span);
}
