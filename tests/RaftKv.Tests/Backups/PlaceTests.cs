namespace RaftKv.Tests.Backups;

/// <summary>Places for backups that are not what their author believes. This project references no package for buckets.</summary>
public sealed class PlaceTests
{
    [Theory]
    [InlineData("s3://key:SECRET@bucket/orders", "is 's3://bucket/orders'. This URL needs the package RaftKv.Backups.S3.")]
    [InlineData("https://a.blob.core.windows.net/c?sig=SECRET", "This URL needs the package RaftKv.Backups.AzureBlobs.")]
    [InlineData("azblob://container", "This URL needs the package RaftKv.Backups.AzureBlobs.")]
    [InlineData("https://example.org/c?sig=SECRET", "is a URL or a remote location")]
    [InlineData("gs://key:SECRET@bucket", "is a URL or a remote location")]
    [InlineData("gs://key:a SECRET@bucket", "is a URL or a remote location")]
    [InlineData("AccountName=a;AccountKey=SECRET", "is a connection string")]
    public void A_URL_whose_package_is_missing_gets_one_error_without_its_secret(string url, string expected)
    {
        KeyValueStoreOptions[] both =
            [new() { DataDirectory = "data", Backup = new() { Folder = url } }, new() { DataDirectory = "data", Restore = new() { Folder = url } }];
        foreach (string mistake in both.Select(options => Assert.Single(options.FindMistakes())))
        {
            Assert.Contains(expected, mistake, StringComparison.Ordinal);
            Assert.DoesNotContain("SECRET", mistake, StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("s3://key:SECRET@bucket/orders", "s3://bucket/orders")]
    [InlineData("s3://key:a SECRET@bucket/orders", "s3://bucket/orders")]
    [InlineData("https://a.blob.core.windows.net/c?sv=1&sig=SECRET", "https://a.blob.core.windows.net/c")]
    [InlineData("AccountName=a;AccountKey=SECRET", "…")]
    [InlineData("/mnt/our backups", "/mnt/our backups")]
    public void Options_are_printed_without_the_secret_of_their_folder(string folder, string printed)
    {
        foreach (string text in (string[])[new BackupOptions { Folder = folder }.ToString(), new RestoreOptions { Folder = folder }.ToString()])
        {
            Assert.Contains($"Options {{ Folder = {printed}, Target = , ", text, StringComparison.Ordinal);
            Assert.DoesNotContain("SECRET", text, StringComparison.Ordinal);
        }
    }

    [Long]
    [Fact]
    public async Task A_folder_whose_name_begins_like_the_data_directory_is_not_inside_it()
    {
        await using Site site = new();

        await Site.SavedAsync(await site.OpenAsync(site.Backup with { Folder = site.PathOf("data-backups") }, directory: site.PathOf("data")));

        Assert.NotEmpty(Directory.GetFiles(site.PathOf("data-backups")));
    }
}
