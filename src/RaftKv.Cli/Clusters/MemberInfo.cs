using RaftKv.Node;

namespace RaftKv.Cli.Clusters;

/// <summary>A member as its cluster has it on record.</summary>
/// <param name="Number">Its number; the 64 bits of a server's id.</param>
/// <param name="Id">The same as people write it: in decimal for applications, in hexadecimal for servers.</param>
/// <param name="Kind">What part it plays.</param>
/// <param name="Address">Where the other members reach it; empty when that is not on record.</param>
/// <param name="Name">A server's name; empty for others, and until it has started.</param>
internal sealed record MemberInfo(long Number, string Id, MemberKind Kind, string Address, string Name = "")
{
    public bool Votes => Kind is MemberKind.Voter or MemberKind.Witness;

    public string KindText => Kind switch
    {
        MemberKind.Voter => "voter",
        MemberKind.Learner => "learner",
        MemberKind.Joining => "joining",
        _ => "witness",
    };

    public override string ToString() => Address.Length > 0 ? $"{Id} at {Address}" : Id;
}
