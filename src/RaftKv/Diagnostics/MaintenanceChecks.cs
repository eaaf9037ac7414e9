using System.Globalization;
using static RaftKv.Diagnostics.FindingText;

namespace RaftKv.Diagnostics;

/// <summary>Checks for expiring certificates and for overdue or failing backups.</summary>
internal static class MaintenanceChecks
{
    private const string Renew = "Replace the files. Members reload them for new connections, without a restart.";

    private static readonly TimeSpan NoticeMax = TimeSpan.FromDays(30);

    public static IEnumerable<Finding> Run(ClusterFacts facts) => Certificates(facts).Concat(Backups(facts));

    private static IEnumerable<Finding> Certificates(ClusterFacts facts)
    {
        foreach (MemberFacts answer in facts.Answers.Where(static answer => answer.CertificateFailure is not null))
        {
            string name = facts.NameOf(answer.Id);
            yield return new Finding(
                Checks.Certificate, IsCritical: true, [name], $"Member {name} cannot read its certificates: {answer.CertificateFailure}", Renew);
        }
        // Group by certificate, so that a shared root is reported once instead of for each member.
        foreach (IGrouping<CertificateFacts, MemberFacts> holders in facts.Answers
            .SelectMany(static answer => answer.Certificates, static (answer, certificate) => (answer, certificate))
            .Where(static held => IsDue(held.certificate, held.answer.Time))
            .GroupBy(static held => held.certificate, static held => held.answer))
        {
            CertificateFacts certificate = holders.Key;
            string[] names = [.. holders.Select(answer => facts.NameOf(answer.Id))];
            TimeSpan left = certificate.NotAfter - holders.Max(static answer => answer.Time);
            string end = certificate.NotAfter.UtcDateTime.ToString("yyyy-MM-dd HH:mm", CultureInfo.InvariantCulture);
            string when = left > TimeSpan.Zero ? $"expires in {Span(left)}, at {end} UTC" : $"expired at {end} UTC: new connections are refused";
            yield return new Finding(
                Checks.Certificate, left <= TimeSpan.Zero, names,
                $"The certificate '{certificate.Subject}' of {Members(names)}, for {certificate.Purpose}, {when}.", Renew);
        }
    }

    // Warn only in the last fifth of the lifetime. Short-lived certificates are usually renewed automatically with a third of it left.
    private static bool IsDue(CertificateFacts certificate, DateTimeOffset now)
    {
        TimeSpan left = certificate.NotAfter - now;
        return left < NoticeMax && left < (certificate.NotAfter - certificate.NotBefore) / 5;
    }

    private static IEnumerable<Finding> Backups(ClusterFacts facts)
    {
        if (facts.FindBackup() is not { } backup || backup is { IsOverdue: false, Failure: null })
            yield break;
        string last = backup.AgeSeconds is { } age ? $"The last good backup is {Span(TimeSpan.FromSeconds(age))} old." : "There is no good backup.";
        yield return new Finding(
            Checks.Backup, backup.IsOverdue, [], backup.Failure is null ? last : $"{last} The last attempt failed: {backup.Failure}",
            "Check that every member can write to the folder of `Backup` (server: `--backup-folder`), and that it has space. Meanwhile, back up with "
            + "`raftkv snapshot save`.");
    }
}
