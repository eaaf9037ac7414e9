namespace RaftKv;

/// <summary>Why a witness serves no request and is not ready.</summary>
internal static class WitnessErrorText
{
    public const string Message = "This member is a witness: it votes, but it stores no data. Send requests to another member.";

    public const string FormerWitness =
        "This member lacks data, because it was a witness or has received a witness's entries. It is rebuilt automatically once the other voters "
        + "have a quorum without it. If they are too few, add a voter or demote this member. Send requests to another member meanwhile.";
}
