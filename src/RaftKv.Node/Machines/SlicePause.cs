namespace RaftKv.Node;

/// <summary>A state machine's request that the leader propose the next slice later, because the last slice was expensive.</summary>
/// <param name="Intervals">The time from the last slice to the next, in multiples of <see cref="MemberOptionsBase.AttestationInterval"/>.</param>
/// <param name="MustEnd">Whether the pause ends early. It is called on the leader's Raft loop, so it must not block.</param>
internal sealed record SlicePause(int Intervals, Func<bool> MustEnd);
