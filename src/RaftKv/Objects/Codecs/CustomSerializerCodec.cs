namespace RaftKv.Objects;

/// <summary>Uses the application's own serializer.</summary>
internal sealed class CustomSerializerCodec<TState>(IObjectSerializer<TState> serializer) : ObjectCodec<TState>(serializer.GetType())
{
    public override byte[] SerializeCommand(ICommand<TState> command) => serializer.WriteCommand(command);

    public override ICommand<TState> DeserializeCommand(ReadOnlyMemory<byte> bytes, bool isFromThisBuild) => serializer.ReadCommand(bytes.Span);

    public override SerializedState SerializeState(TState state) => new([serializer.WriteState(state)]);

    public override TState DeserializeState(SerializedState bytes, ISet<string>? droppedPaths) => serializer.ReadState(bytes.ToMemory().Span);

    public override Func<TState, StateDifference?> CreateComparer(TState state, SerializedState bytes)
    {
        (string stateTypeName, string serializerName) = (typeof(TState).Name, serializer.GetType().Name);
        int? version = (state as IVersionedState)?.Version;
        return otherState => (otherState as IVersionedState)?.Version != version
            ? new StateDifference(
                $"{stateTypeName}.Version",
                $"{serializerName} does not store {stateTypeName}.Version. Write it in WriteState and read it in ReadState.")
            : serializer.AreEqual(bytes.ToMemory(), serializer.WriteState(otherState))
                ? null
                : new StateDifference(stateTypeName, $"{serializerName}.ReadState does not restore the state that WriteState wrote.");
    }
}
