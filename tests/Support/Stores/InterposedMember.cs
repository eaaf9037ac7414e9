namespace RaftKv.Tests.Support;

/// <summary>An <see cref="Interposed"/> that reveals its member, so that coordination uses the member's simulated clock and scheduler.</summary>
internal sealed class InterposedMember : Interposed, IKeyValueStoreDecorator
{
    public InterposedMember(KeyValueStore member)
        : base(member) => InnerStore = member;

    public IKeyValueStore InnerStore { get; }
}
