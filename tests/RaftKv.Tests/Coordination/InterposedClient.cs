namespace RaftKv.Tests.Coordination;

/// <summary>An <see cref="Interposed"/> that coordination treats as a network client with the member's simulated clock and scheduler.</summary>
internal sealed class InterposedClient : Interposed, IStoreContextSource
{
    public InterposedClient(KeyValueStore member)
        : base(member) => Context = new FakeClientContext(this, member.TimeProvider, member.Logger);

    public StoreContext Context { get; }
}
