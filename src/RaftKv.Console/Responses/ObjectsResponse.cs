using RaftKv.Diagnostics;

namespace RaftKv.WebConsole.Responses;

/// <summary>The replicas of all replicated objects.</summary>
/// <param name="Replicas">The replicas that the members listed.</param>
/// <param name="Unlisted">The number of further replicas.</param>
/// <param name="MayRead">Whether the user may read states, warnings and faults.</param>
/// <param name="UnreachableMembers">The names of the members that did not respond.</param>
internal sealed record ObjectsResponse(IReadOnlyList<ObjectReplicaDto> Replicas, int Unlisted, bool MayRead, string[] UnreachableMembers);

/// <summary>A replica, with the name of its member.</summary>
internal sealed record ObjectReplicaDto(string Member, ObjectFacts Facts);
