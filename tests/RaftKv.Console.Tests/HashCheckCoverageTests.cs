using RaftKv.Diagnostics;

namespace RaftKv.WebConsole.Tests;

/// <summary>Source: docs/operating/doctor.md, "Hashes".</summary>
public sealed class HashCheckCoverageTests
{
    [Fact]
    public void Each_member_that_was_not_compared_has_a_reason()
    {
        ListedMember[] members = [new(1, "1", true), new(2, "2", true), new(3, "3", true)];
        MemberFacts[] responses = [new() { Id = 1, Revision = 9, CompactedRevision = 8, Hash = new(8, 9, 1) }, new() { Id = 2, Revision = 5 }];
        ClusterFacts hashed = new() { Members = members, Answers = responses };
        ClusterFacts latest = new() { Members = members, Answers = [.. responses, new() { Id = 3 }] };

        Assert.Equal(
            [
                ("1", "no other member has a hash of the same revisions"), ("2", "it is at revision 5, which another member has compacted"),
                ("3", "it did not respond when the hashes were taken"),
            ],
            HashCheckCoverage.ListUncomparedMembers(hashed, latest));
        responses[1].Hash = responses[0].Hash;
        Assert.Equal("3", Assert.Single(HashCheckCoverage.ListUncomparedMembers(hashed, latest)).Member);
    }
}
