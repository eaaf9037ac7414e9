namespace RaftKv.Raft.Membership;

/// <summary>Pure functions that compute the configuration that results from a change (Raft 6, thesis 4.1 and 4.3).</summary>
internal static class Changer
{
    /// <summary>
    /// Applies a change that adds or removes at most one voter. It needs no joint configuration, because the old and new quorums overlap (thesis
    /// 4.1).
    /// </summary>
    /// <param name="current">The configuration in effect; not joint.</param>
    /// <param name="changes">The steps, in order.</param>
    /// <param name="next">The result, or <paramref name="current"/> after an error.</param>
    public static ChangeError Simple(Configuration current, ReadOnlySpan<MemberChange> changes, out Configuration next)
    {
        ArgumentNullException.ThrowIfNull(current);
        next = current;
        if (current.IsJoint)
            return ChangeError.AlreadyJoint;
        MutableConfiguration draft = new(current);
        ChangeError error = Apply(draft, current, changes);
        if (error != ChangeError.None)
            return error;
        if (draft.CountChangedVoters(current.Voters) > 1)
            return ChangeError.NeedsJoint;
        next = draft.ToConfiguration(autoLeave: false);
        return ChangeError.None;
    }

    /// <summary>
    /// Applies any change by entering a joint configuration, in which decisions need a quorum of both the old and the new voters (Raft 6).
    /// </summary>
    /// <param name="current">The configuration in effect; not joint.</param>
    /// <param name="autoLeave">Whether the leader automatically leaves the joint configuration once it is committed.</param>
    /// <param name="changes">The steps, in order.</param>
    /// <param name="next">The joint result, or <paramref name="current"/> after an error.</param>
    public static ChangeError EnterJoint(
        Configuration current, bool autoLeave, ReadOnlySpan<MemberChange> changes, out Configuration next)
    {
        ArgumentNullException.ThrowIfNull(current);
        next = current;
        if (current.IsJoint)
            return ChangeError.AlreadyJoint;
        if (current.Voters.IsEmpty)
            return ChangeError.NoVoterLeft;
        MutableConfiguration draft = new(current);
        draft.EnterJoint();
        ChangeError error = Apply(draft, current, changes);
        if (error != ChangeError.None)
            return error;
        next = draft.ToConfiguration(autoLeave);
        return ChangeError.None;
    }

    /// <summary>Leaves a joint configuration, so that only the new voters form the quorum.</summary>
    /// <param name="current">The configuration in effect; joint.</param>
    /// <param name="next">The result, or <paramref name="current"/> after an error.</param>
    public static ChangeError LeaveJoint(Configuration current, out Configuration next)
    {
        ArgumentNullException.ThrowIfNull(current);
        next = current;
        if (!current.IsJoint)
            return ChangeError.NotJoint;
        MutableConfiguration draft = new(current);
        draft.LeaveJoint();
        next = draft.ToConfiguration(autoLeave: false);
        return ChangeError.None;
    }

    /// <summary>Raises the format; the members stay as they are.</summary>
    /// <param name="current">The configuration in effect; not joint.</param>
    /// <param name="format">The new format, which must be newer than the current format.</param>
    /// <param name="next">The result, or <paramref name="current"/> after an error.</param>
    public static ChangeError Raise(Configuration current, LogFormat format, out Configuration next)
    {
        ArgumentNullException.ThrowIfNull(current);
        next = current;
        if (current.IsJoint)
            return ChangeError.AlreadyJoint;
        if (!format.IsValid || !format.IsAtLeast(current.Format) || format == current.Format)
            return ChangeError.NoNewerFormat;
        MutableConfiguration draft = new(current);
        draft.SetFormat(format);
        next = draft.ToConfiguration(autoLeave: false);
        return ChangeError.None;
    }

    private static ChangeError Apply(MutableConfiguration draft, Configuration current, ReadOnlySpan<MemberChange> changes)
    {
        foreach (MemberChange change in changes)
        {
            if (change.Node.Value < 1)
                return ChangeError.InvalidMember;
            if (change.Address is not null && !MemberAddress.IsValid(change.Address))
                return ChangeError.InvalidAddress;
            if (change.Kind == MemberChangeKind.Readdress && !draft.IsMember(change.Node))
                return ChangeError.UnknownMember;
            bool addsWitness = change.Kind is MemberChangeKind.AddWitness or MemberChangeKind.JoinAsWitness;
            if (draft.IsWitness(change.Node) && !addsWitness && change.Kind is not (MemberChangeKind.Remove or MemberChangeKind.Readdress))
                return ChangeError.WitnessHoldsNoData;
            if (addsWitness && current.IsMember(change.Node) && !current.IsWitness(change.Node))
                return ChangeError.HoldsData;
            // An outgoing witness would become an ordinary learner, although it has no data.
            if (change.Kind == MemberChangeKind.JoinAsWitness && current.IsVoter(change.Node))
                draft.Apply(change with { Kind = MemberChangeKind.AddWitness });
            else
                draft.Apply(change);
        }
        return draft.VoterCount > 0 && draft.HasNonWitnessVoter ? ChangeError.None : ChangeError.NoVoterLeft;
    }
}
