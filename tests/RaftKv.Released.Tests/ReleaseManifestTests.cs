namespace RaftKv.Released.Tests;

public sealed class ReleaseManifestTests
{
    [Fact]
    public void The_manifest_lists_exactly_the_releases_that_have_test_data() => Assert.Equal(
        Directory.GetDirectories(Path.Combine(AppContext.BaseDirectory, "Released")).Select(folder => Path.GetFileName(folder)).ToHashSet(),
        ReleaseManifest.All.ToHashSet());
}
