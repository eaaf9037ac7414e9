namespace RaftKv.Objects;

/// <summary>Uses the application's own serializer.</summary>
internal sealed class CustomCodec<TState>(IObjectSerializer<TState> serializer) : ObjectCodec<TState>(serializer.GetType())
{
    public override byte[] WriteCommand(ICommand<TState> command) => serializer.WriteCommand(command);

    public override ICommand<TState> ReadCommand(ReadOnlyMemory<byte> bytes, bool isOwn) => serializer.ReadCommand(bytes.Span);

    public override StateBytes WriteState(TState state) => new([serializer.WriteState(state)]);

    public override TState ReadState(StateBytes bytes, ISet<string>? dropped) => serializer.ReadState(bytes.ToMemory().Span);

    public override Func<TState, StateDifference?> Remember(TState state, StateBytes bytes)
    {
        (string type, string writer) = (typeof(TState).Name, serializer.GetType().Name);
        int? version = (state as IVersionedState)?.Version;
        return other => (other as IVersionedState)?.Version != version
            ? new StateDifference($"{type}.Version", $"{writer} does not store {type}.Version. Write it in WriteState and read it in ReadState.")
            : serializer.AreEqual(bytes.ToMemory(), serializer.WriteState(other))
                ? null
                : new StateDifference(type, $"{writer}.ReadState does not restore the state that WriteState wrote.");
    }
}
