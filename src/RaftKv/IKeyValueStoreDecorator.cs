namespace RaftKv;

/// <summary>An <see cref="IKeyValueStore"/> that passes its calls on to another store, for example to log or to authorize them.</summary>
/// <remarks>
/// Locks, queues, jobs and the integrations then use the inner store's clocks and retry rules. They still send every request through the decorator.
/// A decorator without this interface is treated as a remote store that runs on the system clock.
/// </remarks>
public interface IKeyValueStoreDecorator : IKeyValueStore
{
    /// <summary>The store that receives the calls. It may be another decorator, and must not change.</summary>
    IKeyValueStore InnerStore { get; }
}
