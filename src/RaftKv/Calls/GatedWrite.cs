using RaftKv.Commands;

namespace RaftKv.Calls;

/// <summary>A write that must wait at the <see cref="WriteGates"/>.</summary>
/// <param name="Command">The command. It does not refer to its caller's buffers.</param>
/// <param name="PayloadBytes">Its encoded size.</param>
/// <param name="Format">The machine format that it needs.</param>
/// <param name="HasSpace">The result of <see cref="SpaceAndAlarmGuard.TryAdmit"/>.</param>
internal readonly record struct GatedWrite(StoreCommand Command, long PayloadBytes, int Format, bool HasSpace);
