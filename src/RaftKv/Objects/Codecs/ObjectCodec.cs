using System.Text.Json.Serialization.Metadata;

namespace RaftKv.Objects;

/// <summary>Serializes the state and the commands of one replica. It is called from several threads.</summary>
/// <param name="serializerType">The application's context or serializer.</param>
internal abstract class ObjectCodec<TState>(Type serializerType)
{
    /// <summary>This build's schema, or null for a custom serializer.</summary>
    public virtual ObjectSchema? Schema => null;

    public virtual ReadOnlyMemory<byte> SchemaBytes => default;

    /// <summary>The state's JSON contract, or null for a custom serializer.</summary>
    public virtual JsonTypeInfo? StateTypeInfo => null;

    /// <inheritdoc cref="ObjectJsonContract{TState}.SerializationWarnings"/>
    public virtual string? SerializationWarnings => null;

    /// <summary>Sets the object's stored schema, which later reads use to adapt the data.</summary>
    /// <exception cref="InvalidDataException">This build would misread the stored data.</exception>
    public virtual void UseStoredSchema(ObjectSchema? storedSchema)
    {
    }

    public abstract byte[] SerializeCommand(ICommand<TState> command);

    /// <param name="bytes">The serialized command.</param>
    /// <param name="isFromThisBuild">Whether this build wrote the bytes.</param>
    public abstract ICommand<TState> DeserializeCommand(ReadOnlyMemory<byte> bytes, bool isFromThisBuild);

    /// <summary>Returns what the deserialized copy of a command has lost, or null. A custom serializer is trusted.</summary>
    public virtual JsonLoss? FindLoss(ICommand<TState> command, ICommand<TState> copy) => null;

    /// <summary>The name of a command for messages, without its data.</summary>
    public virtual string GetCommandName(ReadOnlySpan<byte> commandBytes) => "command";

    public abstract SerializedState SerializeState(TState state);

    /// <param name="bytes">The serialized state.</param>
    /// <param name="droppedPaths">Receives the paths of values that only a later build knows; null if this build wrote the bytes.</param>
    public abstract TState DeserializeState(SerializedState bytes, ISet<string>? droppedPaths);

    /// <summary>Captures a state, so that it can still be compared after the state object is released.</summary>
    /// <returns>A function that describes how another state differs, or returns null if it does not.</returns>
    public abstract Func<TState, StateDifference?> CreateComparer(TState state, SerializedState bytes);

    /// <summary>Writes the state for operators.</summary>
    /// <exception cref="NotSupportedException">The state has no JSON form.</exception>
    public virtual void WriteJson(TState state, Stream destination) =>
        throw new NotSupportedException($"The replicated object's state is stored by {serializerType.Name}, not as JSON.");
}

/// <summary>How two states differ.</summary>
/// <param name="Path">The member that differs.</param>
/// <param name="Advice">The cause and the fix, assuming that the second state was deserialized from the first.</param>
internal sealed record StateDifference(string Path, string Advice);
