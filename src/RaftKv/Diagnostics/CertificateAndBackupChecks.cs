using System.Globalization;
using static RaftKv.Diagnostics.FindingFormatter;

namespace RaftKv.Diagnostics;

/// <summary>Checks for expiring certificates and for overdue or failing backups.</summary>
internal static class CertificateAndBackupChecks
{
    private const string RenewAdvice = "Replace the files. Members reload them for new connections, without a restart.";

    private static readonly TimeSpan ExpiryWarningPeriodMax = TimeSpan.FromDays(30);

    public static IEnumerable<Finding> Run(ClusterFacts facts) => CheckCertificates(facts).Concat(CheckBackups(facts));

    private static IEnumerable<Finding> CheckCertificates(ClusterFacts facts)
    {
        foreach (MemberFacts response in facts.Answers.Where(static response => response.CertificateFailure is not null))
        {
            string name = facts.NameOf(response.Id);
            yield return new Finding(
                CheckNames.Certificate, IsCritical: true, [name], $"Member {name} cannot read its certificates: {response.CertificateFailure}",
                RenewAdvice);
        }
        // Group by certificate, so that a shared root is reported once instead of for each member.
        foreach (IGrouping<CertificateFacts, MemberFacts> membersWithCertificate in facts.Answers
            .SelectMany(static response => response.Certificates, static (response, certificate) => (response, certificate))
            .Where(static pair => ExpiresSoon(pair.certificate, pair.response.Time))
            .GroupBy(static pair => pair.certificate, static pair => pair.response))
        {
            CertificateFacts certificate = membersWithCertificate.Key;
            string[] memberNames = [.. membersWithCertificate.Select(response => facts.NameOf(response.Id))];
            TimeSpan timeUntilExpiry = certificate.NotAfter - membersWithCertificate.Max(static response => response.Time);
            string expiryDate = certificate.NotAfter.UtcDateTime.ToString("yyyy-MM-dd HH:mm", CultureInfo.InvariantCulture);
            string expiryText = timeUntilExpiry > TimeSpan.Zero
                ? $"expires in {FormatDuration(timeUntilExpiry)}, at {expiryDate} UTC"
                : $"expired at {expiryDate} UTC: new connections are refused";
            yield return new Finding(
                CheckNames.Certificate, timeUntilExpiry <= TimeSpan.Zero, memberNames,
                $"The certificate '{certificate.Subject}' of {FormatMembers(memberNames)}, for {certificate.Purpose}, {expiryText}.", RenewAdvice);
        }
    }

    // Warn only in the last fifth of the lifetime. Short-lived certificates are usually renewed automatically with a third of it left.
    private static bool ExpiresSoon(CertificateFacts certificate, DateTimeOffset now)
    {
        TimeSpan timeUntilExpiry = certificate.NotAfter - now;
        return timeUntilExpiry < ExpiryWarningPeriodMax && timeUntilExpiry < (certificate.NotAfter - certificate.NotBefore) / 5;
    }

    private static IEnumerable<Finding> CheckBackups(ClusterFacts facts)
    {
        if (facts.FindLatestBackupStatus() is not { } backup || backup is { IsOverdue: false, Failure: null })
            yield break;
        string lastBackupText = backup.AgeSeconds is { } ageSeconds
            ? $"The last good backup is {FormatDuration(TimeSpan.FromSeconds(ageSeconds))} old."
            : "There is no good backup.";
        yield return new Finding(
            CheckNames.Backup, backup.IsOverdue, [],
            backup.Failure is null ? lastBackupText : $"{lastBackupText} The last attempt failed: {backup.Failure}",
            "Check that every member can write to the folder of `Backup` (server: `--backup-folder`), and that it has space. Meanwhile, back up with "
                + "`raftkv snapshot save`.");
    }
}
