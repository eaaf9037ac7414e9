using RaftKv.Commands;

namespace RaftKv.Calls;

/// <summary>Marks the writes of the current async flow as work that frees space, so that they may use the reserve of a full store or disk.</summary>
/// <remarks>
/// The mark flows with the execution context, because the writes pass through <see cref="IKeyValueStore"/> and an application's decorators, which
/// have no parameter for it. Do not run an application's handlers inside a scope.
/// </remarks>
internal sealed class ReservedSpaceAccessScope : IDisposable
{
    private static readonly AsyncLocal<ReservedSpaceAccessScope?> _current = new();

    private readonly ReservedSpaceAccessScope? _outerScope = _current.Value;
    private volatile ReservedSpaceAccessReason _reason;

    public ReservedSpaceAccessScope(ReservedSpaceAccessReason reason) => (_reason, _current.Value) = (reason, this);

    public static ReservedSpaceAccessReason CurrentReason => _current.Value?._reason ?? ReservedSpaceAccessReason.None;

    /// <summary>Ends the scope, also for timers and background tasks that have captured it.</summary>
    public void Dispose() => (_reason, _current.Value) = (ReservedSpaceAccessReason.None, _outerScope);
}
