namespace RaftKv.Node;

/// <summary>
/// A state machine whose state is compared across members, slice by slice. A member whose state differs from the majority's rejects requests. If the
/// state machine is also an <see cref="ISnapshotMachine"/>, the member is rebuilt from another member's state.
/// </summary>
/// <remarks>
/// The leader requests each slice with a log entry, so all members hash the same slice at the same position. The state machine decides where the next
/// slice begins. After the last slice, the comparison starts again (<see cref="MemberOptionsBase.AttestationInterval"/>). Hash the stored data: a
/// digest that is only updated with each command does not detect later corruption.
/// </remarks>
public interface IAttestedMachine : IStateMachine
{
    /// <summary>
    /// Captures one slice of the current state. Called between batches, so it must be cheap. The digest is computed later, in parallel with apply.
    /// </summary>
    /// <param name="from">
    /// Where the slice begins: empty for the first slice, and otherwise a <see cref="SliceDigest.Next"/> from any member. The data at that position
    /// may no longer exist. The bytes may be kept.
    /// </param>
    /// <param name="format">
    /// The active format, as in <see cref="Command.Format"/>. Different builds must compute equal digests, so what is hashed may change only with the
    /// format.
    /// </param>
    /// <returns>The slice. The caller disposes of it.</returns>
    IMachineSlice OpenSlice(ReadOnlyMemory<byte> from, int format);
}
