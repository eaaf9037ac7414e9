using RaftKv.Commands;

namespace RaftKv.Calls;

/// <summary>Marks the writes of the current async flow as work that frees space, so that they may use the reserve of a full store or disk.</summary>
/// <remarks>
/// The mark flows with the execution context, because the writes pass through <see cref="IKeyValueStore"/> and an application's decorators, which
/// have no parameter for it. Do not run an application's handlers inside a scope.
/// </remarks>
internal sealed class SpaceReserveScope : IDisposable
{
    private static readonly AsyncLocal<SpaceReserveScope?> _current = new();

    private readonly SpaceReserveScope? _outerScope = _current.Value;
    private volatile SpaceReserveUse _use;

    public SpaceReserveScope(SpaceReserveUse use) => (_use, _current.Value) = (use, this);

    public static SpaceReserveUse CurrentUse => _current.Value?._use ?? SpaceReserveUse.None;

    /// <summary>Ends the scope, also for timers and background tasks that have captured it.</summary>
    public void Dispose() => (_use, _current.Value) = (SpaceReserveUse.None, _outerScope);
}
